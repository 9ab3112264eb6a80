#!/usr/bin/env bash
# tier: long
# limit: 900
# writeback: yes
# git, fio and PostgreSQL reach a user's limit, report it, and keep what they had committed.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
. "$TOP/tests/real/lib/quotas.sh"
needs git fio
bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
[ -x "$bin/initdb" ] || die "PostgreSQL is not installed; run scripts/setup --tests"
isolate
up
mkdir -m 777 /run/homes /run/sockets
mount --bind "$M" /run/homes
make_homes
quota set --default --size 64M --files 3000
cd /run/homes/ann

say "git at the limit on files"
commit() { ann git add . && ann git -c user.name=test -c user.email=test@example.org commit -qm files; }
ann git init -q
ann sh -c 'seq 2000 | split -l 1 -a 4'
expect 128 'quota exceeded' commit
matches_find $ANN
quota set $ANN --files 5000
commit
ann git fsck --strict
matches_find $ANN

say "fio at the limit on bytes"
cd ../bob
expect '[1-4]' 'quota exceeded' bob fio --name=job --numjobs=4 --rw=randwrite --bs=64k --size=32m --fallocate=none
matches_find $BOB
expect 0 "^$((64 << 20))\$" listed user $BOB bytes
rm job.*
bob fio --name=job --rw=randwrite --bs=64k --size=64m --verify=crc32c --verify_state_save=0

say "PostgreSQL loses no committed row"
export PGHOST=/run/sockets PGUSER=test PGDATABASE=postgres
database() { as_user "$(id -u nobody)" --clear-groups "$bin/$1" "${@:2}"; }
sql() { "$bin/psql" -Atqc "$1"; }
start() {
    database pg_ctl start -D data -t 300 -o "-k $PGHOST -h '' -c restart_after_crash=off" -l $PGHOST/log
    head -1 data/postmaster.pid >"$WORK/postgres.pid"
}
install -d -o nobody ../database
cd ../database
database initdb -D data -U test --no-sync
start
sql 'create table t (n int, filler text)'
rows=0
while sql "insert into t select n, repeat('x', 1000) from generate_series(1, 1000) n"; do
    (((rows += 1000) < 100000)) || die "nothing has stopped the database"
done
grep 'quota exceeded' $PGHOST/log
database pg_ctl stop -D data -m immediate || until_ok 60 test ! -e data/postmaster.pid
quota set nobody --size 1G
start
expect 0 "^$rows\$" sql 'select count(*) from t'
database pg_ctl stop -D data -t 300
rm "$WORK/postgres.pid"
