#!/usr/bin/env bash
# limit: 120
# Reports of lost data find intact versions in the snapshots of volumes, and in those whose names a volume hides.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/rivals.sh
. "$TOP/tests/real/lib/rivals.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$D MOUNT=$M
quorumfs() { q "$@"; }
printf 'intact!\n%.0s' {1..4096} >intact
printf 'doomed!\n%.0s' {1..4096} >doomed
overwrite() { for file; do dd if=doomed of="$M/$file" bs=32K conv=notrunc,fsync status=none; done; }
q volume create /db
q volume create /web
tee "$M"/db/{table,old} <intact >"$M/web/page"
q snapshot create own --volume /db
mv "$M/db/old" "$M/db/new"
overwrite db/table db/new
repair_page() { cp intact "$M/web/page"; }
make_rivals /web repair_page 'overwrite web/page'
head -c 1M /dev/urandom >"$M/later"
q scrub
down
for segment in "$D"/n1/seg-*; do
    python3 -c 'import sys; f = open(sys.argv[1], "r+b"); b = f.read(); f.seek(0); f.write(b.replace(b"doomed!", b"rotten!"))' "$segment"
done

say "an export from the stopped node"
expect 1 '^  /db/table: own of the volume /db$' q backup --from-survivor "$D/n1" all.tar
grep -q -- 'needs --path VOLUME' <<<"$said"
q backup -q --from-survivor "$D/n1" --snapshot own --skip-damaged --path /db - | tar -xO table | cmp - intact

say "the advice of scrub"
up >/dev/null
expect 1 "^  /web/page: /web/.snapshots/$name of the volume /web\$" q scrub --list-damaged
eval "$(grep -E '^  (quorumfs undelete|mv) ' <<<"$said")"
for file in db/table db/new web/page; do cmp intact "$M/$file"; done
down >/dev/null
