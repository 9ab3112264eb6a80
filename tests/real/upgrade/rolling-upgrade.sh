#!/usr/bin/env bash
# limit: 400
# release: 0.14.0
# Nodes are upgraded from the previous release one at a time while its mount and a current mount keep writing.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
ELECTION=300ms # This case tests elections, so it has the default timeout.
RELEASE=0.14.0
OLD=$("$TOP/tests/real/old/build.sh" "$RELEASE")
NEW=$QFS
C=$(addr 1),$(addr 2),$(addr 3)
options=(--cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --segment 256K --checkpoint 64K --trail 16K --eager)

# writer FILE: appends consecutive numbers until it is told to stop, then records the last one.
writer() {
    local count=0
    until [ -e "$WORK/stop" ]; do
        count=$((count + 1))
        echo "$count" >>"$1"
    done
    echo "$count" >"$WORK/$(basename "$1").count"
}
lines() { q kv -C "$C" get "$1" | wc -l; }
has_lines() { [ "$(lines "$1")" -ge "$2" ]; }
both_progress() { for file in old new; do until_ok 60 has_lines $file $(($(lines $file) + 100)); done; }
is() { [ "$(field "$1" "$2")" = "$3" ]; }
stop() {
    local pid
    pid=$(pid_of "$1")
    kill "$pid"
    wait "$pid"
}
restart() {
    q member ok-to-stop -C "$C" "$1" --wait 60s
    stop "$1"
    QFS=$2 node "$1" "${options[@]}"
    both_progress
}
lead() {
    until_ok 30 q transfer -C "$C" "$1"
    both_progress
}

for i in 1 2 3; do QFS=$OLD node $i "${options[@]}" --new; done
mkdir -p "$M" "$WORK/m2"
"$OLD" mount --pidfile "$WORK/m.pid" --log "$D/log/old-mount" "$C" "$M"
q mount --pidfile "$WORK/m2.pid" --log "$D/log/new-mount" "$C" "$WORK/m2"
touch "$M/old" "$M/new"
head -c 3000000 /dev/urandom | tee "$WORK/large" >"$M/large"
writer "$M/old" &
old_writer=$!
writer "$WORK/m2/new" &
new_writer=$!
both_progress

say "an upgraded node follows, leads, and can still be downgraded"
restart 1 "$NEW"
lead 1
restart 1 "$OLD"
restart 1 "$NEW"
restart 2 "$NEW"
lead 2
expect 0 " $RELEASE +[^ ]+:$M\$" q top -C "$C"

say "an absent member holds the switch back, and $RELEASE installs a snapshot from an upgraded leader"
stop 3
expect 1 "node 3 does not answer" q member ok-to-stop -C "$C" 1
rm -r "$D/n3"
trimmed() { [ "$(field 1 first)" -gt 1 ] && [ "$(field 2 first)" -gt 1 ]; }
until_ok 60 trimmed
both_progress
is 2 format_level "$RELEASE" || die "the formats changed while a member was absent"
QFS=$OLD node 3 "${options[@]}"
until_ok 60 is 3 standing voter
[ "$(field 3 snapshots_installed)" -ge 1 ] || die "node 3 needed no snapshot"
lead 3
kill -STOP $old_writer $new_writer
agree
kill -CONT $old_writer $new_writer

say "the last upgrade switches the formats"
restart 3 "$NEW"
for i in 1 2 3; do until_ok 30 is $i format_level 0.15.0; done
both_progress
touch "$WORK/stop"
wait $old_writer || die "a write through the $RELEASE mount failed"
wait $new_writer || die "a write through the current mount failed"
for file in old new; do
    for mount in "$M" "$WORK/m2"; do seq "$(cat "$WORK/$file.count")" | cmp - "$mount/$file"; done
done
agree

say "the commands of $RELEASE keep working"
expect 0 "^3 " "$OLD" status -C "$C"
expect 0 '"format_level": "0.15.0"' "$OLD" status --json -C "$C"
expect 0 "no warning" "$OLD" status --clear disk-errors -C "$C"

say "the upgraded cluster takes a snapshot"
q snapshot create -C "$C" upgraded
mv "$M/old" "$M/renamed"
cmp "$WORK/m2/.snapshots/upgraded/old" "$M/renamed"

say "$RELEASE refuses the upgraded data directory and leaves it unchanged"
stop 3
checksums() { find "$D/n3" -type f ! -name lock -exec cksum {} + | sort; }
before=$(checksums)
expect 1 "meta: .*format version" within 20 "$OLD" node --id 3 --data "$D/n3" --listen "$(addr 3)"
[ "$before" = "$(checksums)" ] || die "$RELEASE changed the data directory"

say "$RELEASE can neither replace a member nor be added"
mv "$D/n3" "$D/saved"
QFS=$OLD node 3 "${options[@]}"
until_ok 20 grep -q "member 3 .* runs quorumfs $RELEASE" "$D/log/n1"
until_ok 20 grep -q "format version" "$D/log/n3"
is 3 last 0 || die "the $RELEASE node received entries"
stop 3
rm -r "$D/n3"
mv "$D/saved" "$D/n3"
node 3 "${options[@]}"
QFS=$OLD node 4 --join "$C"
expect 1 "runs quorumfs $RELEASE" q member add "4=$(addr 4)" -C "$C" --timeout 5s
expect 1 "runs quorumfs $RELEASE" "$OLD" member add "4=$(addr 4)" -C "$C" --timeout 5s
agree

say "with two copies, one member gives up the data that $RELEASE stored, and both mounts read it with any member down"
stored() { find "$D"/n[123] \( -name 'seg-*' -o -name 'pay-*' \) -printf '%s\n' | awk '{ sum += $1 } END { print sum }'; }
before=$(stored)
q copies 2 -C "$C"
has_dropped() { (($(stored) < before - 2000000)); }
until_ok 90 has_dropped
for i in 1 2 3; do
    stop $i
    q kv -C "$C" --timeout 60s get large | cmp - "$WORK/large"
    for mount in "$M" "$WORK/m2"; do cmp "$WORK/large" "$mount/large"; done
    node $i "${options[@]}"
done
umount "$M" "$WORK/m2"
