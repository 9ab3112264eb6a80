#!/usr/bin/env bash
# limit: 240
# writeback: yes
# Volumes on real mounts: limits, df, renames across volumes, monitoring and deletion.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
needs curl
isolate --net
up --http 127.0.0.1:7180
get() { curl -s --noproxy '*' "http://127.0.0.1:7180/$1"; }
volume() { q volume "$@" -C "$D"; }
listed() { volume list "$1" --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["volumes"][0][sys.argv[1]])' "$2"; }
usage() { df -k --output=size,used,itotal,iused "$1" | tail -1 | xargs; }
fill() { dd if=/dev/zero of="$1" bs=64k count="$2" conv=fsync status=none; }
V=$WORK/web
mkdir -p "$V" "$M/empty" "$M/used"
echo data >"$M/used/file"

say "mistakes are refused and leave nothing behind"
volume create /teams/web --size 1M --files 5
expect 1 'volume already' volume create /teams/web
expect 1 'do not nest' volume create /teams/web/a/b
expect 1 'only a new or empty directory' volume create /used --no-snapshots
expect 1 'root of the cluster' volume create /
expect 1 'not a volume' volume set /used --size 1M
expect 1 'not a volume' volume delete /empty
expect 2 'needs --size or --files' volume set /teams/web
expect 2 'size' volume create /x --size -1
[ -z "$(ls "$M/teams/web")" ] || die "a refused command made a directory"
q volume create "$M/empty"

say "limits and df"
mount_at "$D:/teams/web" "$V"
expect 0 '^1024 0 5 0$' usage "$V"
expect 1 'quota exceeded' fill "$V/big" 17
expect 0 '^1024 1024 5 1$' usage "$V"
expect 0 '^1024 1024 5 1$' usage "$M/teams/web/big"
expect 0 '^1048576$' listed /teams/web bytes
expect 1 'quota exceeded' kv put teams/web/key value
expect 1 'quota exceeded' fallocate -l 1 "$V/a"
expect 1 'quota exceeded' cp "$V/big" "$V/b"
dd if=/dev/urandom of="$V/big" bs=64k count=2 conv=notrunc status=none
touch "$V/c" "$V/d"
expect 1 'quota exceeded' mkdir "$V/e"
expect 1 'File exists' mkdir "$V/d"
rm "$V"/{big,a,b,c,d}
fill "$V/again" 16
volume set /teams/web --size 2M
expect 0 '^2048 1024 5 1$' usage "$V"
expect 1 'quota exceeded' kv put teams/web/1/2/3/4/5 value
expect 0 '^ +1.0M +2.0M +1 +5 +/teams/web$' volume list

say "mv copies between volumes, and a volume itself can be renamed"
expect 1 'cross-device' ln "$M/used/file" "$M/empty/link"
mv "$M/used/file" "$M/teams/web/"
expect 0 '^data$' cat "$V/file"
expect 0 '^2$' listed /teams/web files
expect 1 'busy' rmdir "$M/empty"
mv "$M/empty" "$M/a \"b\""
sync "$M" # Monitoring shows only what a write-back mount has committed.
expect 0 '^quorumfs_volume_limit_bytes\{.*volume="/teams/web"\} 2097152$' get metrics
expect 0 '^quorumfs_volume_used_files\{.*volume="/a \\"b\\""\} 0$' get metrics
expect 0 '"path":"/teams/web","bytes":1049088,"files":2,"max_bytes":2097152' get status.json

say "restore and MapReduce work in a volume"
volume create /large --size 100M
echo old | tee "$M/large/note" >"$M/large/moved"
q backup -q -C "$D" --path /large "$WORK/large.tar"
volume create /copy --size 1G
q restore -q -C "$D" --to /copy "$WORK/large.tar"
expect 0 '^2$' listed /copy files
(cd "$M" && q mr run --app wc --input large/note --output copy/counts)
expect 0 '^old.1$' sh -c "cat $M/copy/counts/part-*"

say "volumes survive a restart, and only an empty one is deleted"
umount "$V"
down
up
expect 1 'not empty' volume delete /teams/web
expect 0 '^2097152$' listed /teams/web max_bytes
rm "$M/teams/web"/*
volume delete /teams/web
refute test -e "$M/teams/web"
agree
