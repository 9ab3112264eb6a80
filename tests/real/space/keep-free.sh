#!/usr/bin/env bash
# A node leaves --keep-free of its filesystem unused. df, writes and status agree about that, and deleting makes space again.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
isolate
mkdir disk point
mount -t tmpfs -o size=200M none disk
C=unix:$WORK/socket
node=(node --id 1 --data "$WORK/disk/data" --listen "$C" --cluster "1=$C" --new --segment 1M)
for value in 100% -1% % 20%% 1.55% 1.% .5% much; do expect 2 'a percentage below 100' q "${node[@]}" --keep-free "$value"; done
expect 2 'leaves no space' q "${node[@]}" --keep-free 1G
"$QFS" "${node[@]}" --keep-free 50% 2>node.log &
server=$!
teardown() { umount -l point; kill "$server"; wait "$server"; }
q mount "$C" "$WORK/point"
mib() { df -m --output="$1" "$2" | tail -1; }

offered=$(mib avail point)
((offered > 60 && $(mib size point) <= 100))
expect 1 'No space' dd if=/dev/urandom of=point/large bs=1M count=200 conv=fsync
(($(mib avail disk) >= 100 && $(stat -c %s point/large) >> 20 > offered * 3 / 4))
advises cluster-full 'Delete files'
rm point/large
until_ok 60 dd if=/dev/urandom of=point/small bs=1M count=30 conv=fsync

say "other programs cannot stop a small cluster, which takes only its twentieth and its margin"
rm point/small
has_little() { (($(du -sm disk/data | cut -f1) < 10)); }
until_ok 60 has_little
fallocate -l 110M disk/images
until_ok 60 dd if=/dev/urandom of=point/small bs=1M count=4 conv=fsync
expect 1 'No space' dd if=/dev/urandom of=point/large bs=1M count=50 conv=fsync
(($(mib avail disk) >= 200 - 110 - 10 - 8 - 1))
