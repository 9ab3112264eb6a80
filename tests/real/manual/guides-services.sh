#!/usr/bin/env bash
# limit: 600
# The guides to services and their maintenance work as written, with Debian's PostgreSQL and its units. The rows of the first
# machine move with the service, and the rollback removes a later one.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
installed pg_createcluster
power_on_with_package
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
install_units "$TOP/packaging"
cp /lib/systemd/system/postgresql{,@}.service units
mkdir units/postgresql.service.wants
ln -s ../postgresql@.service units/postgresql.service.wants/postgresql@15-main.service # as Debian's generator does
for n in 1 2 3; do
    on $n "mount -t tmpfs tmpfs /var/log; rm -rf /etc/postgresql/* /var/lib/postgresql/*; install -d -o postgres /run/postgresql
        pg_createcluster 15 main --port 5432 -o shared_buffers=1MB -- --no-sync --wal-segsize 1 >/dev/null"
    start_manager $n
    within_machine $n "systemctl start postgresql"
done

on() { within_machine "$@"; }
export -f on within_machine deadline
guide() { python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/services.md" "$@"; }
sql() { on "$1" "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -c '$2'"; }
sql 1 'create table t as select 1 as n'
guide "Prepare each machine" "Add the service" "Check the result"
expect 0 '^1$' sql 2 'table t'
python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/service-maintenance.md" "Reboot or repair a machine"
guide "Take a snapshot"
sql 2 'insert into t values (2)'
guide "Return to the snapshot" "Take a machine out"
on 1 "quorumfs service move db --to host1"
expect 0 '^1$' sql 1 'select sum(n) from t'
