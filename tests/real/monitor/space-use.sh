#!/usr/bin/env bash
# limit: 240
# `quorumfs du` agrees with du(1), find(1) and df(1), and `snapshot delete --dry-run` with the real deletion.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# value EXPRESSION prints a Python expression over the fields of the JSON object on stdin.
value() { python3 -c 'import json, sys; print(eval(sys.argv[1], json.load(sys.stdin)))' "$1"; }
total() { q du -C "$D" --json | value "$1"; }
is() { [ "$("${@:2}")" = "$1" ]; }
fill() { head -c "$1" /dev/urandom | dd of="$2" bs=1M iflag=fullblock status=none; }
# agrees DIRECTORY DEPTH
agrees() {
    for pair in bytes:--block-size=1 inodes:--inodes; do
        du "${pair#*:}" --max-depth "$2" "$1" | sort >expected
        q du "$1" --depth "$2" --json |
            value "'\n'.join('%d\t$M%s' % (d['${pair%:*}'], d['path'].rstrip('/')) for d in directories)" | sort >got
        diff expected got
    done
}
up
second_mount

say "hard links, holes, reservations and special files"
mkdir -p "$M"/{a/deep/er,b,c,empty}
fill 300000 "$M/a/deep/er/file"
ln "$M/a/deep/er/file" "$M/b/link"
fill 5 "$M/b/tiny"
dd if=/dev/urandom of="$M/b/sparse" bs=4096 seek=100000 count=2 status=none
fallocate -l 1M "$M/c/reserved"
ln -s a "$M/symlink"
mkfifo "$M/c/fifo"
chown -R 4321 "$M/c"
agrees "$M" 9
agrees "$M" 1
agrees "$M/b" 0
agrees "$M/b/sparse" 0
expect 0 '^/ /c /a /b /empty$' total '" ".join(d["path"] for d in directories)'
owned=$(find "$M" -uid 4321 -printf '%b\n' | awk '{ sum += 512 * $1 } END { print sum }')
expect 0 "\"uid\": 4321, \"bytes\": $owned, \"inodes\": 3" q du "$M" --by user --json

say "the ways to name a path"
expect 0 ' /a/deep$' q du -C "$D" a
expect 0 ' /a/deep$' q du -C "$D:/a"
expect 0 ' /a/deep$' q du c/mnt/a/
(cd "$M/a" && expect 0 ' /a/deep/er$' q du deep && expect 0 ' /b$' q du ../b)
expect 1 'cannot find /missing in the cluster' q du "$M/missing"
expect 1 'give its path in a mount' q du -C "$D" /symlink/deep
expect 0 ' /a/deep/er$' q du "$M/symlink/deep"
ln -s "$M" "$M/top"
ln -s "$WORK" "$M/outside"
ln -s loop "$M/loop"
expect 0 'THE REST' q du m2/top
expect 1 'leads out of the cluster' q du "$M/outside"
expect 1 'cannot follow /loop: Too many levels' q du "$M/loop"
expect 2 'user' q du "$M" --by group
expect 2 '1000' q du "$M" --depth 1001
mkdir "$M/empty/"$'\e[2J\n\xff'
q du "$M/empty" >table
refute grep -q $'\e' table
[ "$(wc -l <table)" = 3 ]
expect 0 path_base64 q du "$M/empty" --json

say "only the mount that has a deleted file open is named"
fill 1M "$M/open"
fill 2M "$M/closed"
exec 7<m2/open
rm "$M/open" "$M/closed"
until_ok 60 is "[('$(hostname):$WORK/m2', 1048576)]" total '[(m["mount"], m["bytes"]) for m in deleted_open]'
until_ok 60 is "$(df -B4096 --output=used "$M" | tail -1 | tr -d ' ')" total '(used_bytes + 4095) // 4096'
q du "$M"
exec 7<&-

say "snapshots"
fill 1M "$M/a/in-both"
fill 2M "$M/a/in-first"
q snapshot create first -C "$D"
rm "$M/a/in-first"
q snapshot create second -C "$D"
rm "$M/a/in-both"
until_ok 60 is 3145728 total snapshot_bytes
agrees "$M/.snapshots/first/a" 2
expect 1 'name one of them' q du "$M/.snapshots"
dry_run() { q snapshot delete --dry-run -C "$D" "$@"; }
expect 0 'deleting 1 snapshot would free 0 bytes' dry_run second second
expect 0 'deleting 2 snapshots would free 3' dry_run first second
expect 1 "no snapshot named 'third'" dry_run first third
expect 2 'only with --dry-run' q snapshot delete --json first -C "$D"
node=$(leader)
for name in first second; do
    freed=$(dry_run $name --json | value freed_bytes)
    live=$(field "$node" log_live_bytes)
    [ "$freed" -gt 0 ]
    q snapshot delete $name -C "$D"
    until_ok 60 is $((live - freed)) field "$node" log_live_bytes
done

say "a running backup"
fill 64M "$M/zz"
mkfifo archive
"$QFS" backup -C "$D" - >archive &
exec 7<archive
until_ok 60 is 1 field "$node" backups
rm "$M/zz"
until_ok 60 is 67108864 total backup_bytes
cat <&7 >/dev/null
wait $!
until_ok 60 is 0 total backup_bytes

say "after the loss of the leader"
kill_node "$(leader)"
agrees "$M/a" 2
