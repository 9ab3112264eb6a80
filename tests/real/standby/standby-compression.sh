#!/usr/bin/env bash
# limit: 180
# A standby follows its source's setting for compression, and keeps it in an export and after a promotion.
. "$TOP/tests/real/lib/pairs.sh"
. "$TOP/tests/real/lib/compression.sh"
site home init
site vault init --standby "$(token home)"
for setting in on off on; do
    expect 0 "is a standby.*compression off. on the source" on vault compression off
    on home compression $setting 2>said
    refute test -s said
    copy home vault
    expect 0 "^compression: $setting" on vault compression
done
halt home
halt vault
q backup --from-survivor vault/n1 files.tar
grep -aq trusted.quorumfs.compression files.tar
on vault up
on vault standby promote --force
log_lines 900000 >lines
until_ok 20 dd if=lines of=vault/mnt/lines bs=1M conv=fsync
(($(compression_field "$WORK/vault" stored_bytes) < 300000)) || die "new data is not compressed"
