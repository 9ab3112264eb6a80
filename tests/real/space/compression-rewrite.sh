#!/usr/bin/env bash
# A rewrite on nearly full disks costs no snapshot and no write, and its advice lets it finish.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
COMPRESSION=''
make_cluster node,size=500M
rewrite() { q compression rewrite -C "$C" "$@"; }
until_ok 30 sh -c "ls -d $M/.snapshots/hourly*"
python3 -c 'import os, sys; sys.stdout.buffer.write(b"".join(os.urandom(512) * 2 for _ in range(10240)))' >data
mkdir -p "$M/logs/deep" "$M/small"
log_lines $((600 * 8192)) >lines
split -b 8192 lines "$M/small/"
ln "$M/small/aa" "$M/small/link"
ln -s ../logs "$M/small/symlink"
for ((n = 0; $(df --output=pcent "$M" | tr -dc 0-9) < 88; n++)); do
    dd if=data of="$M/logs/deep/$n" bs=1M conv=fsync status=none
done
q compression on -C "$C"

say "the walk visits each file once, and follows no link"
rewrite "$M/small" --dry-run --json | jq -e '.rewritten_bytes == 600 * 8192 and .needed_bytes == 0'
rewrite /small/ab --json | jq -e '.rewritten_bytes == 8192'
rewrite "$M/small" --json | jq -e '.rewritten_bytes == 599 * 8192'
expect 0 '^rewrote 0 bytes' rewrite "$M/small"
expect 2 'needs the PATH' rewrite
expect 2 'only to rewrite' q compression off --dry-run -C "$C"
expect 1 'cannot find /missing' rewrite "$M/missing"

say "it stops before a scheduled snapshot would be deleted"
q snapshot schedule -C "$C" --every 1h --keep 5 --when-full delete
until_ok 30 sh -c "ls $M/.snapshots/every*/logs"
snapshot=$(basename "$M"/.snapshots/every*)
expect 1 'a snapshot cannot be rewritten' rewrite "$M/.snapshots/$snapshot/logs"
expect 0 'would stop early: snapshots keep' rewrite "$M" --dry-run
echo "$said"
expect 1 'has stopped: .*quorumfs snapshot delete' rewrite "$M"
echo "$said"
dd if=/dev/urandom of="$M/other" bs=1M count=10 conv=fsync status=none
cmp data "$M/.snapshots/$snapshot/logs/deep/0"

say "without the snapshots, it finishes beside a writer"
q snapshot schedule -C "$C" --off
(cd "$M/.snapshots" && printf '%s\n' *) | xargs "$QFS" snapshot delete -C "$C"
(until [ -e finished ]; do dd if=data of="$M/logs/deep/1" bs=1M count=2 conv=notrunc,fsync status=none; done) &
writer=$!
rewrite "$M"
touch finished
wait "$writer"
until_ok 30 stores_below "$C" $(((n * 6 + 25) << 20))
for file in "$M"/logs/deep/*; do dd if="$file" bs=1M iflag=direct status=none | cmp - data; done
