#!/usr/bin/env bash
# limit: 200
# Every command whose --timeout is a wait for the cluster outlasts an outage, and gives up when that time has passed.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --no-mount node node node
export QUORUMFS_CLUSTER=$C
q kv put key value
q snapshot create kept
commands=("copies" "copies 3" "member list" "member remove 3 --dry-run" "member remove 3 --cancel" "token create"
    "token create --replace 3" "token list" "cert list" "snapshot list" "volume list" "quota list" "du" "locks"
    "kv get key" "undelete --list /key" "backup -")

# start_all TIME
start_all() {
    started=()
    for i in "${!commands[@]}"; do
        read -ra words <<<"${commands[i]}"
        "$QFS" "${words[@]}" --timeout "$1" >/dev/null 2>"said$i" &
        started+=($!)
    done
}
all_exit_with() {
    local code wrong=
    for i in "${!commands[@]}"; do
        wait "${started[i]}" && code=0 || code=$?
        [ "$code" = "$1" ] || wrong+=$'\n'"'${commands[i]}' exits with $code: $(tail -1 "said$i")"
    done
    [ -z "$wrong" ] || die "expected exit code $1:$wrong"
}
# outlast_until COMMAND... ends the outage with that command.
outlast_until() {
    expect 3 . q status
    start_all "$(deadline 60)s"
    sleep 7 # the length of the outage
    "$@"
    all_exit_with 0
    healthy
}
signal_all() { cat m?/n?/lock | xargs kill "-$1"; }
# Node 3 starts last, because its removal is rightly refused while the majority depends on it.
start() {
    for n in "$@"; do q up --dir "m$n" >/dev/null & done
    until_ok 60 q kv get key --timeout 1s
    q up --dir m3 >/dev/null
}

say "all nodes are frozen"
signal_all STOP
outlast_until signal_all CONT

say "only a minority runs"
halt m2
halt m3
outlast_until start 2

say "no node runs"
halt_all
start_all 1s
all_exit_with 3
for command in copies scrub "token list"; do
    read -ra words <<<"$command"
    expect 3 "waiting for up to [1-3] s" q "${words[@]}" --timeout 2s
done
outlast_until start 1 2
