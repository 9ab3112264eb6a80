#!/usr/bin/env bash
# limit: 200
# tsan: yes
# tier: gate
# writeback: yes
# The setting, what is shown about it, and every reader of compressed data.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
. "$TOP/tests/real/lib/gateway.sh"
C=$D COMPRESSION=''
up --http 127.0.0.1:9100
mixed_data >expected
size=$(stat -c %s expected)

say "it is off by default, and affects only new writes"
mkdir "$M/logs"
dd if=expected of="$M/logs/a file" bs=1M conv=fsync status=none
expect 0 '^compression: off; 3.0M of file data is stored in 3.0M' q compression -C "$C"
expect 2 "must be on or off, not 'zstd'" q compression zstd -C "$C"
expect 0 '^compression: on; .*100%' q compression on -C "$C"

say "the manual's command compresses existing files, even immutable ones"
chattr +i "$M/logs/a file"
before=$(stat -c '%i %y %z %b' "$M/logs/a file")
expect 0 '^rewrote 3.0M of 3.0M' sh -ec "$(manual_example COMPRESSION "Compressing existing" | sed "s|/mnt/quorumfs|$M|; s|^sudo quorumfs|$QFS|")"
[ "$(stat -c '%i %y %z %b' "$M/logs/a file")" = "$before" ] || die "the file's attributes have changed"
chattr -i "$M/logs/a file"
until_ok 30 stores_below "$C" $((size / 4))
stored=$(compression_field "$C" stored_bytes)
rounding=$(($(compression_field "$C" bytes) - size))
((rounding >= 0 && rounding < 512 && stored == $(live_bytes "$C") + rounding)) || die "wrong amounts"
expect 0 '^compression: on; 3.0M of file data is stored in [0-9.]+K' q status -C "$C"
until_ok 30 sh -c "curl -s 127.0.0.1:9100/metrics | grep '^quorumfs_file_stored_bytes.* $stored$'"

say "mounts, mappings, clones and snapshots"
mv "$M/logs/a file" "$M/file"
cp expected original
q snapshot create -C "$C" first
q backup -C "$C" full.tar
cp "$M/file" "$M/clone"
for file in expected "$M/file"; do
    scatter "$file"
    python3 -c 'import mmap
with mmap.mmap(0, 0) as pages:
    pages[700001:790001] = pages[1490000:1580000]
    pages.flush()' <>"$file"
done
second_mount
python3 -c 'import mmap, sys; sys.stdout.buffer.write(mmap.mmap(0, 0, prot=mmap.PROT_READ))' <m2/file | cmp - expected
cmp m2/clone original
cmp m2/.snapshots/first/file original

say "keys, transactions and the gateway"
kv get file | cmp - expected
log_lines 60000 | tr -d ' \n' >value
gateway keys
dd if=value of="$M/services/key" bs=1M conv=fsync status=none
api keys GET 'kv/key?raw' | cmp - <(cat value && echo ' 200')
base64 -w0 value >encoded
api keys GET 'kv/?recurse' | grep -qFf encoded
api keys PUT txn -d '[{"KV": {"Verb": "get", "Key": "key"}}, {"KV": {"Verb": "set", "Key": "other"}}]' | grep -qFf encoded
stop_gateway keys
printf 'if value services/key %s\nthen get services/key\nthen delete services/key\n' "$(<value)" | kv txn | grep -qFf value

say "backups"
tar -xOf full.tar file | cmp - original
q restore -C "$C" full.tar --to restored
cmp m2/restored/file original
stores_below "$C" $((size / 2)) || die "the restored file is not compressed"

say "after the switch back, only new data is plain"
q compression off -C "$C"
dd if=original of=m2/plain bs=1M conv=fsync status=none
agree
refute stores_below "$C" "$size"
umount m2
down

say "the export from a survivor, and recover"
q backup --from-survivor "$D/n2" survivor.tar
tar -xOf survivor.tar file | cmp - expected
q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes
run_node 1
q kv -C "$(addr 1)" get file | cmp - expected
