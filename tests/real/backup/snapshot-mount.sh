#!/usr/bin/env bash
# limit: 240
# The mount of a snapshot has the live inode numbers, so restic and tar read only what has changed. It outlives its
# schedule, and commands take its paths for those of the snapshot.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
needs restic
up >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$D RESTIC_REPOSITORY=$WORK/repository RESTIC_PASSWORD=test RESTIC_CACHE_DIR=$WORK/cache
B=$WORK/backup
mkdir -p "$B" "$M/dir/sub"
for name in a b sub/c; do echo old >"$M/dir/$name"; done
show() { q mount --pidfile "$WORK/b.pid" --log "$WORK/b.log" -o "$1" "$D" "$B"; }
inodes() { (cd "$1" && find . -printf '%p %i\n' | sort && stat -c %i . && python3 -c 'import os
print(sorted((e.name, e.inode()) for e in os.scandir()))'); }

say "two nightly backups"
restic init -q
q snapshot create mon >/dev/null
show snapshot=mon
diff <(inodes "$M") <(inodes "$B")
expect 1 'Read-only file system' touch "$B/new"
refute test -e "$B/.snapshots"
expect 0 'Files: +3 new' restic backup "$B"
tar -C "$B" -g listed --no-check-device -cf mon.tar .
umount "$B"
echo new >"$M/dir/a"
q snapshot create tue >/dev/null
show snapshot=tue,nowait
expect 0 'Files: +0 new, +1 changed, +2 unmodified' restic backup "$B"
[ "$(tar -C "$B" -g listed --no-check-device -cvf tue.tar . | grep -v '/$')" = ./dir/a ] || die "tar has read too much"
umount "$B"

say "a directory of a snapshot"
show snapshot=mon,subdir=/dir
diff <(inodes "$M/dir") <(inodes "$B")
expect 0 '^old$' cat "$B/a"
expect 0 '^old$' q kv get "$B/a"
q backup -q --path "$B" - | tar -xO a | grep -qx old
(cd "$B" && q backup -q - | tar -xO a | grep -qx old)
expect 1 'read-only directory' q kv put "$B/a" changed
umount "$B"
expect 1 "no snapshot named 'typo'" show snapshot=typo
expect 1 "has the directory /none" show snapshot=mon,subdir=/none
expect 2 "the name of a snapshot" show snapshot=..

say "the schedule spares a snapshot that is mounted, also after a crash of the mount, or being backed up"
scheduled() { find "$M/.snapshots" -maxdepth 1 -name 'every-*' -printf '%f\n' | sort; }
newest() { scheduled | tail -n 1 | grep .; }
rotates_twice() {
    local name
    for _ in 1 2; do
        name=$(newest)
        until_ok 30 sh -c "ls '$M/.snapshots' | grep ^every- | tail -n 1 | grep -vx $name"
    done
}
head -c 20M "$(filler)" >"$M/big"
q snapshot schedule --every 1s --keep 2 >/dev/null
until_ok 30 newest
show_newest() { held=$(newest) && show "snapshot=$held"; }
until_ok 30 show_newest
kill -9 "$(cat b.pid)"
until_ok 30 sh -c "'$QFS' stats --json --once '$B' | grep -q '\"restarts\": *1'"
q backup -q --snapshot "$(newest)" - | { read -rn 1 -d '' && rotates_twice && rotates_twice && cat >/dev/null; }
[ "${PIPESTATUS[0]}" = 0 ] || die "the backup has lost its snapshot"
expect 0 '^new$' cat "$B/dir/a"
umount "$B"
until_ok 30 test ! -e "$M/.snapshots/$held"

say "and after the mount has lost its session"
q snapshot schedule --every 1s --keep 1000 >/dev/null
show_newest
flock --no-fork "$B/dir/a" sh -c 'touch locked && exec sleep 200' &
holder=$!
until_ok 30 test -e locked
kill -STOP "$(cat b.pid)"
flock "$M/.snapshots/$held/dir/a" true
kill -CONT "$(cat b.pid)"
kill $holder
exits_with 143 $holder
until_ok 30 grep -q 'session .* is lost' b.log
expect 0 '^new$' cat "$B/dir/a"
q snapshot schedule --every 1s --keep 2 >/dev/null
rotates_twice
expect 0 '^new$' cat "$B/dir/a"
umount "$B"
cd /
down >/dev/null
