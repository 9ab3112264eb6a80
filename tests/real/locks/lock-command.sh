#!/usr/bin/env bash
# limit: 400
# `quorumfs lock` runs a command on one mount at a time. However the lock is lost, the command's processes are gone
# before another mount gets the lock.
# shellcheck source=tests/real/lib/lib.sh disable=SC2016
. "$TOP/tests/real/lib/lib.sh"
up
cd "$WORK"

new_mount() {
    mkdir "$1"
    q mount -o "allow_other,${2:-rw}" --pidfile "$WORK/$1.pid" --log "$D/log/$1" "$D" "$1"
}
# hold NAME starts a command that ignores SIGTERM and has children in two groups, under the lock NAME on the mount NAME.
declare -A holder successor
hold() {
    "$QFS" lock --grace 1s "$1/$1" -- \
        sh -c 'trap "" TERM; sleep 300 & setsid sleep 300 & sleep 1; echo $$,$! >$0.group; wait' "$1" 2>"$1.err" &
    holder[$1]=$!
    until_ok 30 test -s "$1.group"
    # The successor uses flock(1), which adds no delay of its own.
    flock "$M/$1" sh -c '! pgrep --runstates R,S,D,T --pgroup "$(cat $0.group)"' "$1" &
    successor[$1]=$!
    until_ok 30 sh -c "'$QFS' locks -C '$D' | grep '^waiting .* $1$'"
}
# passed_on NAME CODE
passed_on() {
    wait "${successor[$1]}" || die "$1: the command was still running when its successor got the lock"
    kill -CONT "$(cat "$1.pid")" "${holder[$1]}" 2>/dev/null || true
    exits_with "$2" "${holder[$1]}"
}

say "arguments, input and exit codes pass through, and mistakes are refused"
expect 7 '' q lock "$M/file" -- sh -c 'echo "$1|$2|$(cat)"; exit 7' - "a b" --wait <<<input
[ "$said" = "a b|--wait|input" ] || die "the command printed $said"
expect 137 '' q lock "$M/file" -- sh -c 'kill -9 $$'
expect 127 "cannot run no-such-program" q lock "$M/file" -- no-such-program
expect 2 "put '--' between" q lock "$M/file" ls -l
expect 2 "expected FILE -- COMMAND" q lock "$M/file" --
for path in "$M" "$WORK/local"; do expect 1 "not a regular file in a quorumfs mount" q lock "$path" -- touch ran; done
for wait in 0 300ms; do expect 5 "in time" flock "$M/file" "$QFS" lock --wait $wait "$M/file" -- touch ran; done
refute test -e ran
refute test -e local
expect 1 "not a regular file in a quorumfs mount" q lock "$QFS" -- true
expect 1 '' q lock "$M/file" -- flock --nonblock "$M/file" true
refute kill -0 "$(q lock --grace 0 "$M/file" -- sh -c 'sleep 300 >/dev/null & echo $!')"
expect 0 "got typed" script -qec "'$QFS' lock '$M/file' -- sh -c 'read -r line; echo got \$line'" /dev/null <<<typed

say "the fencing number rises, also for an ordinary user and a new file"
new_mount steady writeback
cp "$QFS" quorumfs
{
    for point in "$M" steady steady "$M"; do q lock --wait 0 "$point/file" -- printenv QUORUMFS_FENCE; done
    setpriv --reuid nobody --regid nogroup --clear-groups ./quorumfs lock steady/file -- printenv QUORUMFS_FENCE
    rm "$M/file"
    q lock "$M/file" -- printenv QUORUMFS_FENCE
} >fences
sort --check --numeric-sort --unique fences

say "--wait also expires during an outage, and leaves no lock behind"
nodes=("$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)")
kill -STOP "${nodes[@]}"
for path in "$M/file" steady/new; do expect 5 "in time" within 20 "$QFS" lock --wait 300ms "$path" -- touch ran; done
[ "$TIER" != long ] || expect 3 "does not reply" within 60 "$QFS" lock --wait 0 "$M/file" -- touch ran
kill -CONT "${nodes[@]}"
for path in steady/file "$M/new"; do q lock --wait 60s "$path" -- test ! -e ran; done

say "the command survives a new leader, and an upgrade and a crash of its mount"
hold steady
former=$(leader)
kill_node "$former"
until_ok 30 kv put after failover
[ "$(leader)" != "$former" ] || die "the leader has not changed"
q mount --upgrade steady
sync steady
crashed=$(cat steady.pid)
kill -9 "$crashed"
until_ok 30 sh -c "! grep -x $crashed steady.pid"

say "it ends first if its mount is frozen, aborted or loses changes, or if quorumfs lock is stopped or killed"
for name in frozen aborted stopped killed; do new_mount $name; done
new_mount lossy writeback
for name in frozen aborted stopped killed lossy; do hold $name; done
node=$(pid_of "$(leader)")
kill -STOP "$(cat frozen.pid)" "${holder[stopped]}" "${holder[aborted]}" "${holder[lossy]}"
umount --force --lazy aborted
kill -9 "${holder[killed]}"
exec 5>lossy/data
# Without an exclusive lease, the last write would wait for the stopped leader.
write_uncommitted() {
    kill -CONT "$node"
    for _ in 1 2 3; do echo committed >&5 && sync lossy/data; done
    kill -STOP "$node"
    timeout --signal KILL 1 echo uncommitted >&5
}
until_ok 30 write_uncommitted
kill -9 "$(cat lossy.pid)"
kill -CONT "$node"
for name in frozen aborted lossy; do passed_on $name 3; done
exec 5>&-
passed_on killed 137
refute pgrep --pgroup "$(cat stopped.group)"
kill -CONT "${holder[stopped]}"
passed_on stopped 3
grep -q "lock is no longer confirmed" frozen.err
grep -q "locks were lost in the crash" "$D/log/lossy"

say "signals reach the command, and killing both processes of quorumfs lock kills it too"
pgrep --pgroup "$(cat steady.group)" || die "the command did not survive: $(cat steady.err)"
kill -USR1 "${holder[steady]}"
passed_on steady 138
rm steady.group
hold steady
kill -9 "$(pgrep --parent "${holder[steady]}")" "${holder[steady]}"
passed_on steady 137
