#!/usr/bin/env bash
# limit: 300
# With two of three nodes dead, writes wait - killable - and go on when one returns; nothing is reported done that is not.
. "$TOP/tests/real/lib/lib.sh"
up
echo before > "$M/f"
# Each writer has its own directory. A writer that waits for the kernel's lock on a directory cannot be killed.
mkdir "$M/w" "$M/i" "$M/k"
a=$(follower); l=$(leader)
mkfifo "$WORK/go"
timeout=$(command -v timeout)   # a shell that looks for a program asks its directory
(cd "$M" && read -r _ < "$WORK/go" && exec "$timeout" 30 "$QFS" status > "$WORK/inside" 2>&1) & inside=$!
exec 9> "$WORK/go"      # it is in the mount
kill -9 "$(pid_of "$a")" "$(pid_of "$l")"
until_ok 20 sh -c "! $QFS status -C $D"
say "whoever stands in the mount is told, and so is who mounts there again"
echo >&9
c=0; wait $inside || c=$?
[ $c = 3 ] || die "status from within the mount: exit $c, $(cat "$WORK/inside")"
c=0; within 30 "$QFS" mount -o wait=1s "$D" "$M/" 2> "$WORK/err" || c=$?
[ $c = 3 ] && grep -q "no answer from the cluster" "$WORK/err" || die "mounting there again: exit $c, $(cat "$WORK/err")"
sh -c "echo waiting > $M/w/f" & writer=$!
sh -c "echo int > $M/i/f" & int=$!
sh -c "exec dd if=/dev/zero of=$M/k/f bs=1 count=1" 2>/dev/null & killed=$!
c=0; q kv -C "$D" --timeout 2s put k v 2>"$WORK/err" || c=$?
[ $c = 3 ] || die "a put without a quorum: exit $c"
grep -q "may or may not" "$WORK/err" || die "the message does not say what is known: $(cat "$WORK/err")"
kill -0 $writer || die "a write ended without a quorum"
say "SIGKILL and SIGINT end the waiting"
kill -9 $killed; wait $killed 2>/dev/null || true
kill -TERM $int; wait $int 2>/dev/null || true
kill -0 $writer || die "the other writer ended"
c=0; "$QFS" status -C "$D" > "$WORK/status" 2>&1 || c=$?; [ $c = 3 ] || die "status without a quorum: exit $c"
grep -q "1 of 3" "$WORK/status" || die "status does not say how many answer"
say "one returns: the write goes on"
q up --dir "$D" > "$WORK/up.log" & up=$!
wait $writer || die "the waiting write failed"
wait $up
[ "$(cat "$M/w/f")" = waiting ] && [ "$(cat "$M/f")" = before ] || die contents
agree
say "up says what each node says when nobody serves"
a=$(follower); l=$(leader)
kill -STOP "$(pid_of "$a")" "$(pid_of "$l")"
c=0; q up --dir "$D" --wait 3s 2> "$WORK/err" || c=$?
umounted=0; within 30 umount -f -l "$M" || umounted=$?
kill -CONT "$(pid_of "$a")" "$(pid_of "$l")"
[ $umounted = 0 ] || die "umount -f -l without a quorum: exit $umounted"
[ $c = 3 ] || die "up without a quorum: exit $c"
grep -q "elected no leader within 3 s" "$WORK/err" && [ "$(grep -c "no answer" "$WORK/err")" = 2 ] || die "up says: $(cat "$WORK/err")"
agree; down
