#!/usr/bin/env bash
# tier: gate
# kv obeys --absent, refuses impossible prefixes, and reads transaction scripts as editors save them.
. "$TOP/tests/real/lib/lib.sh"
up --no-mount
has() { [ "$(kv get "$1")" = "$2" ] || die "$1 does not have the value $2"; }

kv put --absent lock first
status=0
kv put --absent lock second || status=$?
[ $status = 5 ] || die "put --absent on an existing key exited with $status"
has lock first
expect 1 "not a valid key" kv list /lock

printf '# note\rthen put cr 1\r' | kv txn
has cr 1
printf '\357\273\277if absent bom # note\r\nthen put bom #fff # note' | kv txn
has bom '#fff'
echo 'then put wide Zürich' | iconv -f UTF-8 -t UTF-16 | kv txn
has wide Zürich
printf 'then put latin Z\374rich\n' > "$WORK/latin"
expect 2 'latin is not valid UTF-8.*--encoding' kv txn "$WORK/latin"
expect 4 'no such key' kv get latin
kv txn --encoding latin1 "$WORK/latin"
has latin Zürich
down
