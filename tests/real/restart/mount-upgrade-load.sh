#!/usr/bin/env bash
# limit: 600
# writeback: long
# `quorumfs verify`, a compile and PostgreSQL run through repeated upgrades without an error.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
[ -x "$bin/initdb" ] || die "PostgreSQL is not installed; run scripts/setup --tests"
export PGHOST=$WORK/socket PGPORT=5432 PGUSER=test PGDATABASE=postgres
unprivileged=(setpriv --reuid nobody --regid nogroup --clear-groups)
count() { q stats --json "$M" | sed -n "s/^  \"$1\": \([0-9]*\),/\1/p"; }

# through_upgrades COMMAND... repeats the command until at least three upgrades have happened meanwhile.
through_upgrades() {
    local goal=$(($(count upgrades) + $(sized 3 20))) upgrader
    rm -f "$WORK/stop"
    (until [ -e "$WORK/stop" ]; do
        q mount --upgrade "$M" >/dev/null
        sleep 0.3
    done) &
    upgrader=$!
    while [ "$(count upgrades)" -lt $goal ] && kill -0 $upgrader; do "$@"; done
    touch "$WORK/stop"
    wait $upgrader || die "an upgrade failed"
}

compile() {
    (cd "$M/src" && cc -I. -D_GNU_SOURCE -shared -fPIC base/{buf,check,cursor,err,hash,heap}.c -o base.so)
    nm "$M/src/base.so" | grep -q buf_append
}

up
second_mount
chmod a+x "$WORK" "$WORK/.." "$D"
cd "$WORK"

say "verify"
through_upgrades q verify --processes 2 --time 7s "$M" "$WORK/m2"

say "a compile"
mkdir "$M/src"
cp -r "$TOP/base" "$M/src"
through_upgrades compile

say "PostgreSQL"
install -d -o nobody -m 700 "$M/data" "$PGHOST" "$WORK/initial"
"${unprivileged[@]}" "$bin/initdb" -D initial -U test -A trust --no-locale --data-checksums --wal-segsize 1 --no-sync
cp -a initial/. "$M/data"
"${unprivileged[@]}" "$bin/postgres" -D "$M/data" -k "$PGHOST" -h '' -B 128 2>>"$D/log/postgres" &
server=$!
until_ok 120 "$bin/psql" -Xc 'SELECT 1'
"$bin/pgbench" -i -q
through_upgrades "$bin/pgbench" -n -c 4 -T 3
balanced='SELECT sum(abalance) = (SELECT sum(delta) FROM pgbench_history) FROM pgbench_accounts'
[ "$("$bin/psql" -XAtc "$balanced")" = t ] || die "the balances do not match the history"
kill -INT $server
wait $server
refute grep -E 'ERROR|PANIC' "$D/log/postgres"
[ "$(count restarts)" = 0 ] || die "the mount process crashed"
umount "$WORK/m2"
down
