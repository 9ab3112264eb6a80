#!/usr/bin/env bash
# After a rewrite on two members and a witness, the standby, incremental backups and snapshots have the same contents.
. "$TOP/tests/real/lib/pairs.sh"
. "$TOP/tests/real/lib/compression.sh"
COMPRESSION=''
site one init --writeback >/dev/null
site two join "$(on one token create)" >/dev/null
site three join "$(on one token create)" --witness >/dev/null
site vault init --standby "$(token one)" >/dev/null
healthy "$SITES/one"
{ mixed_data && log_lines 12M; } >expected
cp expected one/mnt/file
for file in expected one/mnt/file; do scatter "$file"; done
on one snapshot create plain
on one backup --snapshot plain full.tar
copy one vault

on one compression on
expect 0 '^rewrote 1[45]\.' q compression rewrite one/mnt
expect 0 '^rewrote 0 bytes' q compression rewrite two/mnt
expect 0 '^$' on one snapshot diff plain
on one snapshot create packed
copy one vault
never_compared
on one backup --snapshot packed --since plain next.tar
on one restore full.tar next.tar --to restored
for file in three/mnt/{.,restored,.snapshots/plain}/file vault/mnt/latest/file; do cmp expected "$file"; done
expect 1 'is a standby' on vault compression rewrite /
