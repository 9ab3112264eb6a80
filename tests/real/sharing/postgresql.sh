#!/usr/bin/env bash
# limit: 300
# writeback: long
# PostgreSQL keeps every committed transaction when it crashes on one mount and recovers on another.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"

bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
[ -x "$bin/initdb" ] || die "PostgreSQL is not installed; run scripts/setup --tests"
export PGHOST=$WORK/socket PGPORT=5432 PGUSER=test PGDATABASE=postgres
unprivileged=(setpriv --reuid nobody --regid nogroup --clear-groups)
sql() { "$bin/psql" -XAtq -v ON_ERROR_STOP=1 -c "$1"; }
start() {
    "${unprivileged[@]}" "$bin/postgres" -D "$1/data" -k "$PGHOST" -h '' -B 128 2>> "$D/log/postgres" &
    server=$!
    until_ok 120 sql 'SELECT 1'
}

mount_twice -o rw
chmod a+x "$WORK" "$WORK/.."
cd "$WORK"
install -d -o nobody -m 700 "$MOUNT_A/data" "$PGHOST"
"${unprivileged[@]}" "$bin/initdb" -D "$MOUNT_A/data" -U test -A trust --no-locale --data-checksums --wal-segsize 1
start "$MOUNT_A"
"$bin/pgbench" -i -q
"$bin/pgbench" -c 4 -t 50

say "stop without a checkpoint, then recover through the other mount"
kill -QUIT "$server"
wait "$server"
start "$MOUNT_B"
grep -q "redo done" "$D/log/postgres" || die "PostgreSQL did not replay its log"
[ "$(sql 'SELECT count(*) FROM pgbench_history')" = 200 ] || die "committed transactions are missing"
[ "$(sql 'SELECT sum(abalance) = (SELECT sum(delta) FROM pgbench_history) FROM pgbench_accounts')" = t ] ||
    die "the balances do not match the history"
"$bin/pg_amcheck" --install-missing --heapallindexed --table 'pgbench_*'
kill -INT "$server"
wait "$server"
"$bin/pg_checksums" --check -D "$MOUNT_A/data"
unmount_both
down
