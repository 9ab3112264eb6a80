#!/usr/bin/env bash
# limit: 200
# The `node` commands that `member add` and `recover` print start a node on TCP, with and without TLS.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
unset QUORUMFS_PLAINTEXT
q cert init --ca ca
issue node node
issue admin admin

# start ID PATTERN runs the command in $said that matches, with the placeholders filled in.
start() {
    local words
    read -ra words < <(grep -E "^ +quorumfs node .*$2" <<<"$said" |
        sed "s|--id N|--id $1|; s|DIR|$D/n$1|; s|ADDR|$(addr "$1")|; s|FILE|node.pem|")
    env -u QUORUMFS_IDENTITY "$QFS" "${words[@]:1}" --segment 256K 2>>"$D/log/n$1" &
}

C=$(addr 1)
for option in --plaintext --identity=node.pem; do
    say "$option"
    [ $option = --plaintext ] || export QUORUMFS_IDENTITY=$WORK/admin.pem
    run_node 1 --cluster "1=$C" --new $option
    expect 3 "Start it first" q member add "2=$(addr 2)" -C "$C"
    start 2 "--id 2"
    until_ok 60 q member add "2=$(addr 2)" -C "$C"
    q kv -C "$C" put key value
    agree
    for n in 1 2; do end $n; done

    expect 0 "is now cluster" env -u QUORUMFS_IDENTITY "$QFS" recover --from-survivor "$D/n1" --address "$C" --yes
    start 1 "--id 1"
    start 3 "--id N"
    until_ok 60 q member add "3=$(addr 3)" -C "$C"
    expect 0 "now belongs" q recover --from-survivor "$D/n2" --rejoin "$C" --yes
    start 2 "--id 2"
    until_ok 60 q member add "2=$(addr 2)" -C "$C"
    seats_are "$C" "1:voter 3:voter 2:voter"
    expect 0 '^value$' q kv -C "$C" get key
    for n in 1 2 3; do end $n && rm -r "$D/n$n"; done
done
