#!/usr/bin/env bash
# limit: 200
# No service starts on half a restore: not on a copy from a snapshot of that time, and not on the shared volume around it.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
# starts VOLUME requires that a service can start on it.
starts() { own service "$1" && umount service && until_ok 20 holder_is "$1"; }
# pause_restore FILE ARGUMENT... stops a restore once it has created that file.
pause_restore() {
    "$QFS" restore -q "${@:2}" &
    restore=$!
    until [ -e "$M/$1" ]; do kill -0 $restore; done
    kill -STOP $restore
}
mkdir tables
for n in $(seq 1000); do echo "$n" >"tables/$n"; done
tar --sort=name -cf plain.tar tables
q volume create /source --exclusive
q snapshot create empty
q restore -q plain.tar --to /source
q snapshot create full
q backup -q --snapshot empty --path /source empty.tar
q backup -q --snapshot full --since empty --path /source increment.tar

say "a snapshot during a restore"
pause_restore db/tables/1 --to /db empty.tar increment.tar
q snapshot create half
kill -CONT $restore
wait $restore
q snapshot create whole
refute grep -F quorumfs.unfinished <(getfattr -m - "$M/db")
starts /db
expect 1 'in the middle of' q volume clone /db /clone --from half
expect 7 'is unfinished' q backup -q --snapshot half --path /db half.tar
expect 7 'is unfinished' q restore half.tar --to /restored
expect 1 'is unfinished' own service /restored
expect 0 'stays unfinished' q undelete --from half /db --to /copy
expect 1 'is unfinished' own service /copy
expect 0 'stays unfinished' q volume rollback /db half --force
expect 1 'is unfinished.*roll it back to another one' own service /db
q volume rollback /db whole
refute grep -F quorumfs.unfinished <(getfattr -m - "$M/db")
starts /db
diff -r tables "$M/db/tables"
q volume release --force /copy
starts /copy

say "a restore into a part of a shared volume"
q volume create /shared
pause_restore shared/data/tables/1 plain.tar --to /shared/data
touch "$M/shared/neighbor"
expect 1 'is unfinished: a restore into /shared/data' own service /shared
kill -9 $restore
expect 1 'is unfinished: a restore into /shared/data' own service /shared
q restore -q plain.tar --to /shared/beside
expect 1 'is unfinished: a restore into /shared/data' own service /shared
q snapshot create part
expect 1 'in the middle of' q volume clone /shared /clone --from part
mv "$M/shared/data" "$M/shared/half"
q restore -q plain.tar --to /shared/data
refute grep -F quorumfs.unfinished <(getfattr -m - "$M/shared")
starts /shared

say "a restore that has changed nothing leaves no mark"
q volume create /untouched
expect 1 . q restore - --to /untouched <<<garbage
refute grep -F quorumfs.unfinished <(getfattr -m - "$M/untouched")
starts /untouched
