#!/usr/bin/env bash
# limit: 300
# release: 0.8.0
# Clients and a standby of an earlier release get the right bytes of compressed files. RELEASE selects another one.
. "$TOP/tests/real/lib/pairs.sh"
. "$TOP/tests/real/lib/compression.sh"
RELEASE=${RELEASE:-0.8.0}
old=$("$TOP/tests/real/old/build.sh" "$RELEASE")
mixed_data >original
cp original expected
scatter expected

C=$D COMPRESSION=''
up --nodes 1 --compression
dd if=original of="$M/file" bs=1M conv=fsync status=none
stores_below "$C" 1000000 || die "the file is not compressed"
mkdir old
"$old" mount "$D" old
cmp original old/file
scatter old/file
cmp expected old/file
cmp expected "$M/file"
"$old" kv -C "$D" get file | cmp - expected
expect 0 'the client .* writes uncompressed data until it is upgraded' q compression -C "$C"
if [[ $RELEASE > 0.1.0 ]]; then "$old" backup -C "$D" - | tar -xO file | cmp - expected; fi
umount old
down
[[ $RELEASE > 0.5.0 ]] || exit 0

say "a standby stores plain bytes, and keeps clones shared"
site home init --compression
dd if=original of=home/mnt/file bs=1M conv=fsync status=none
invitation=$(token home)
QFS=$old site vault init --standby "$invitation"
arrives() {
    on home snapshot create
    QFS=$1 on vault standby sync --timeout 2m
    same_trees home/mnt vault/mnt/latest
    QFS=$1 on vault standby verify
}
arrives "$old"
cp home/mnt/file home/mnt/clone
scatter home/mnt/file
arrives "$old"
stores_below "$WORK/vault" 4000000 || die "the standby stores the clone separately"
expect 0 'the standby vault stores uncompressed data' on home compression

say "after its upgrade, blocks stay compressed"
QFS=$old on vault down
on vault up
is_named() { shows 'the standby' on home compression; }
until_ok 60 eval '! is_named'
dd if=original of=home/mnt/later bs=1M conv=fsync status=none
arrives "$QFS"
stores_below "$WORK/vault" 5000000 || die "the upgraded standby stores plain bytes"
