#!/usr/bin/env bash
# limit: 400
# release: 0.1.0
# Locks are local to each mount on a 0.1.0 cluster. Held locks become global when it is upgraded.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.1.0)
C=$(addr 1)
QFS=$OLD node 1 --cluster "1=$C" --new
for mount in "$WORK/a" "$WORK/b"; do
    mkdir "$mount"
    mount_at --pidfile "$mount.pid" --log "$D/log/${mount##*/}" "$C" "$mount"
done
(
    flock 9
    touch "$WORK/held"
    exec sleep 300
) 9>"$WORK/a/file" &
holder=$!
until_ok 30 test -e "$WORK/held"
refute flock -n "$WORK/a/file" true
flock -n "$WORK/b/file" true
expect 1 upgraded q locks -C "$C"

end 1
node 1 --cluster "1=$C"
published() { q locks -C "$C" | grep -q '^held .* file$'; }
until_ok 15 published
refute flock -n "$WORK/b/file" true
kill $holder
flock -w 30 "$WORK/b/file" true
