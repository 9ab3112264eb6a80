#!/usr/bin/env bash
# limit: 900
# writeback: long
# tier: gate
# Nodes are killed and frozen while files are copied and read. No program sees an error, and every copy is exact.
. "$TOP/tests/real/lib/lib.sh"
up
src=$WORK/src
mkdir "$src"
cp -r "$TOP"/{raft,kv,fs,base,mount,io} "$src/"
head -c 20000000 /dev/urandom > "$src/big"

# during FAULT COMMAND... repeats the command from before the fault until after it, so the two always overlap.
during() {
    local fault=$1 job
    shift
    say "$1 during $fault"
    rm -f "$WORK/started" "$WORK/stop"
    (
        touch "$WORK/started"
        until [ -e "$WORK/stop" ]; do "$@"; done
        "$@"
    ) > "$WORK/job.log" 2>&1 &
    job=$!
    until_ok 30 test -e "$WORK/started"
    "$fault"
    kill -0 "$job" || die "$1 ended during $fault: $(cat "$WORK/job.log")"
    touch "$WORK/stop"
    wait "$job" || die "$1 failed during $fault: $(cat "$WORK/job.log")"
    [ ! -s "$WORK/job.log" ] || die "$1 printed: $(cat "$WORK/job.log")"
    up > /dev/null
    agree
}
copy() { cp -r "$src" "$(mktemp -d "$M/copies/XXXXXX")"; }
compare() { for tree in "$M"/copies/*; do diff -r "$src" "$tree/src"; done; }

kill_leader() { kill_node "$(leader)"; }
kill_follower() { kill_node "$(follower)"; }
kill_three_leaders() { for _ in 1 2 3; do kill_leader; up > /dev/null; done; }
freeze() {
    kill -STOP "$(pid_of "$1")"
    sleep "$(sized 3 10)"
    [ "$(leader)" != "$1" ] || die "the frozen node $1 is the leader"
    kill -CONT "$(pid_of "$1")"
}
freeze_leader() { freeze "$(leader)"; }
freeze_follower() { freeze "$(follower)"; }

for fault in freeze_leader freeze_follower kill_three_leaders kill_follower kill_leader; do
    rm -rf "$M/copies"
    mkdir "$M/copies"
    during "$fault" copy
    compare
done
during kill_three_leaders compare
down
