#!/usr/bin/env bash
# tier: gate
# `du` shows everything that a quota counts, and its advice frees the excess of a compressed file.
. "$TOP/tests/real/lib/cluster.sh"
C=1=$(addr 1)
run_node 1 --cluster "$C" --new --no-defrag
healthy "$C"
q compression on -C "$C"
mount_cluster "$M"
q volume create -C "$C" /app --size 1200K
q quota set -C "$C" 4321 --size 2M
bill() { q du -C "$C" "$1" --json | jq -e ".quotas[] | select(.kind == \"$2\") | $3"; }
upload() { dd if=/dev/urandom of="$M/app/upload" bs=100K count=1 conv=fsync status=none; }

python3 -c 'import os
os.write(0, b"".join(os.urandom(800) + bytes(224) for _ in range(1024)))
os.fsync(0)
for offset in range(0, 1 << 20, 8192):
    os.pwrite(0, os.urandom(4096), offset)
os.setxattr(0, "user.note", bytes(991))
os.fsync(0)' <>"$M/app/db"
mkdir "$M/app/links"
ln "$M/app/db" "$M/app/links/one"
head -c 4096 /dev/urandom | tee "$M/deleted" >"$M/outside"
chown 4321 "$M/app/db" "$M/app/links" "$M/outside" "$M/deleted"
exec 7<"$M/deleted"
rm "$M/deleted"

expect 1 'quota exceeded' upload
expect 0 'K +- +partly overwritten.*quorumfs compression rewrite' q du "$M/app"
echo "$said"
# Scripts read the same rows however full a quota is.
[ "$(q du -C "$C" | grep -c ' /app$')" = 1 ] || die "du names the volume twice"
expect 0 ' /app/links$' tail -n 1 <(q du "$M/app/links")
bill /app volume '.bytes < .limit_bytes and .bytes + .excess_bytes > .limit_bytes and .elsewhere_bytes == 0'
bill /app user '[.xattr_bytes, .further_names, .elsewhere_bytes, .deleted_bytes] == [1000, 1, 4096, 4096]'
bill / user '.elsewhere_bytes == 0 and .elsewhere_inodes == 0'
exec 7<&-

q compression rewrite "$M/app"
bill /app volume '.excess_bytes == 0'
upload
