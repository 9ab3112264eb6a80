#!/usr/bin/env bash
# limit: 120
# tier: quick
# What goes on in the background keeps nothing of whoever started it: no descriptor, thus no lock, and no directory.
. "$TOP/tests/real/lib/lib.sh"
say "flock(1) around \`up\` and \`mount\`: free when they return"
flock "$WORK/lock" "$QFS" up --dir "$D"
flock -n "$WORK/lock" true || die "the nodes or the mount hold a lock of the one who called \`up\`"
mkdir "$WORK/m2"
flock "$WORK/lock" "$QFS" mount "$D" "$WORK/m2"
flock -n "$WORK/lock" true || die "a mount process holds a lock of the one who called \`mount\`"
say "\`up\` and \`mount\` from within a mount: it can be unmounted"
kill_node "$(follower)"
(cd "$M" && q up --dir "$D" && mkdir "$WORK/m3" && q mount --log ../../m3.log --pidfile ../../m3.pid ../ ../../m3)
[ -s "$WORK/m3.pid" ] && [ -e "$WORK/m3.log" ] || die "relative paths are not those of the caller"
umount "$M" || die "what \`up\` has started is in the way"
echo x > "$WORK/m3/f"; [ "$(cat "$WORK/m2/f")" = x ] || die "the mounts"
umount "$WORK/m2" "$WORK/m3"; down
