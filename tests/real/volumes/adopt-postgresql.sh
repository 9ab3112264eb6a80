#!/usr/bin/env bash
# limit: 600
# The directory of a busy PostgreSQL on a write-back mount becomes a volume, and the server notices nothing.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
needs "$bin/initdb"
isolate --ipc
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C PGHOST=/run/sockets PGUSER=test PGDATABASE=postgres
as_owner=(env -C / setpriv --reuid nobody --regid nogroup --clear-groups)
install -d -o nobody $PGHOST /run/db "$M/db"
sql() { "$bin/psql" -XAtq -v ON_ERROR_STOP=1 -c "$1"; }
has_rows() { [ "$(wc -l <acknowledged)" -ge "$1" ]; }
progresses() { until_ok 60 has_rows $(($(wc -l <acknowledged) + 20)); }
start() {
    unshare --pid --ipc --fork --kill-child "${as_owner[@]}" "$bin/postgres" -D /run/db/data -h '' -k $PGHOST -B 64 \
        -c dynamic_shared_memory_type=sysv -c max_wal_size=4MB -c recovery_init_sync_method=syncfs 2>>postgres.log &
    server=$!
    until_ok 120 sql 'select 1'
}
stop() {
    pkill -QUIT --parent $server
    wait $server || true
    until_ok 30 umount /run/db
}

q mount -o writeback,allow_other --log db.log "$C:/db" /run/db
"${as_owner[@]}" "$bin/initdb" -D /run/db/data -U test -A trust --no-locale --data-checksums --wal-segsize 1 >/dev/null
start
sql 'create table t (id uuid primary key, pad text); create extension amcheck'
: >acknowledged
for statement in 'select from pg_sleep(0.01)' 'create table u as select 1; drop table u; checkpoint'; do
    yes "$statement; insert into t select gen_random_uuid(), repeat(chr(97), 1500) returning id;" |
        "$bin/psql" -XAtq -v ON_ERROR_STOP=1 2>/dev/null | grep --line-buffered . >>acknowledged &
done
progresses
q volume create /db --size 1G --no-scheduled-snapshots
progresses
refute grep -E 'ERROR|PANIC|WARNING' postgres.log
expect 0 ' 1.0G ' df -h /run/db
sort acknowledged >expected
stop

say "another mount has every row"
q mount -o allow_other --log other.log "$C:/db" /run/db
start
sql 'select id from t' | sort | comm -23 expected - | diff /dev/null -
sql "select bt_index_parent_check('t_pkey', true, true)" >/dev/null
stop
