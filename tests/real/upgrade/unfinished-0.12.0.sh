#!/usr/bin/env bash
# limit: 200
# release: 0.12.0
# No service starts after the upgrade on a volume whose rollback 0.12.0 has left unfinished.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.12.0)
cd "$WORK"
export QUORUMFS_CLUSTER=$C
QFS=$OLD up --nodes 1 >/dev/null
for name in db other; do "$OLD" volume create --absolute /$name; done
mkdir old
for n in $(seq 1000); do echo old >"old/$n"; done
tar -C old -cf old.tar .
"$OLD" restore -q old.tar --to /db/tables
"$OLD" snapshot create before
mv "$M/db/tables" "$M/db/newer"
"$OLD" undelete --replace --from before /db &
until getfattr -n trusted.quorumfs.unfinished "$M/db" >/dev/null 2>&1; do kill -0 $!; done
kill -9 $!
expect 0 unfinished getfattr -n trusted.quorumfs.unfinished "$M/db"
QFS=$OLD down

up --nodes 1 >/dev/null
has_switched() { q status --json | grep '"format_level": "0.15'; }
until_ok 30 has_switched
own other /other
expect 1 'is unfinished: .*before the upgrade.*volume rollback' own service /db
q volume rollback /db before
own service /db
diff -r old service/tables
