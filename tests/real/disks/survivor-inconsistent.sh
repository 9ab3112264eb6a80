#!/usr/bin/env bash
# tier: gate
# needs: nothing
# The export does not report success for a tree that has correct checksums, but has lost a name.
. "$TOP/tests/real/lib/lib.sh"
C="1=$(addr 1)"
node 1 --cluster "$C" --new --checkpoint 4K --eager
q kv -C "$C" --timeout 60s put stray value
has_checkpoint() { q kv -C "$C" put kept "$(seq 1000)" && grep -q stray "$D"/n1/ckpt-*; }
until_ok 30 has_checkpoint
end 1
q backup --from-survivor "$D/n1" files.tar
[ "$(tar -tf files.tar | xargs)" = "./ kept stray" ]

cc -shared -fPIC -I"$TOP" -o hash.so "$TOP/base/hash.c"
python3 "$TOP/tests/real/disks/misplace_entry.py" ./hash.so stray "$D"/n1/ckpt-*
expect 7 "may lack files, because the tree is inconsistent" q backup --from-survivor "$D/n1" files.tar
[ "$(tar -tf files.tar | xargs)" = "./ kept" ]
