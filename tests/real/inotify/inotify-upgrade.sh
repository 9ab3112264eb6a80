#!/usr/bin/env bash
# limit: 600
# release: 0.4.0
# A watch on a mount of 0.4.0 misses no event when the mount is upgraded, and survives a later crash.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
command -v inotifywait >/dev/null || skip "this case needs inotify-tools"
OLD=$("$TOP/tests/real/old/build.sh" 0.4.0)
up --nodes 1
mkdir point "$M/inbox"
ln -s "$OLD" quorumfs
./quorumfs mount -o inotify --pidfile point.pid "$D" point
inotifywait -m -e moved_to --format %f point/inbox >seen 2>"$D/log/watcher" &
watcher=$!
until_ok 30 grep -q established "$D/log/watcher"
upload() {
    echo "$1" >"$M/inbox/$1.part"
    mv "$M/inbox/$1.part" "$M/inbox/$1"
    echo "$1" >>sent
}

for ((n = 0; ; n++)); do
    [ ! -e upgraded ] || break
    upload $n
done &
writer=$!
until_ok 30 grep -qx 5 seen
ln -sf "$QFS" quorumfs
q mount --upgrade point
touch upgraded
wait $writer
pid=$(cat point.pid)
[ "/proc/$pid/exe" -ef "$QFS" ] || die "the old program is still running"
upload after
until_ok 30 grep -qx after seen
diff sent seen
expect 0 " 0 weakened, 0 missed" q stats point

kill -9 "$pid"
until_ok 30 grep -vx "$pid" point.pid
upload restarted
until_ok 30 grep -qx restarted seen
grep -qx restarted point/inbox/restarted
kill $watcher
