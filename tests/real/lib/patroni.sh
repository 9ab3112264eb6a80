# shellcheck shell=bash
# patroni.sh - Patroni on hosts 1 and 2, set up as in the manual, and a client that keeps writing to both servers. Source
# it instead of peers.sh.
# shellcheck source=tests/real/lib/peers.sh
. "$TOP/tests/real/lib/peers.sh"
require patroni patronictl curl jq
POSTGRES_BIN=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -1)
require "$POSTGRES_BIN/initdb"
POSTGRES=/run/patroni       # The user postgres may be unable to reach $WORK.
as_postgres=(setpriv --reuid postgres --regid postgres --clear-groups env -C "$POSTGRES" "HOME=$POSTGRES" PYTHONPATH=)
mount -t tmpfs none /dev/shm    # A killed server leaves its shared memory behind.
LEADER_KEY=service/shop/leader
TTL=$(recipe Patroni | sed -n 's/^ *ttl: //p')

configure_patroni() {
    configuration Patroni "$1" |
        sed "s/host1/host$1/; s|/usr/lib/postgresql/15/bin|$POSTGRES_BIN|; s#/var/lib/postgresql\|/run/postgresql#$POSTGRES/$1#" \
            >"$POSTGRES/$1.yml"
}
start_patroni() {
    install -d -o postgres "$POSTGRES/$1"
    configure_patroni "$1"
    launch "patroni$1" "$1" unshare --ipc "${as_postgres[@]}" "PATRONI_POSTGRESQL_PGPASS=$POSTGRES/$1/pgpass" patroni "$1.yml"
}
sql() { "${as_postgres[@]}" "$POSTGRES_BIN/psql" -XAtq -h "$POSTGRES/$1" -c "$2"; }

# Starts both servers. The one on host 1 becomes the primary.
start_database() {
    install -d -o postgres $POSTGRES
    install -o postgres /dev/null $POSTGRES/writes
    install -m 644 "$TOP/tests/real/kv/writable.py" $POSTGRES
    launch writable 3 "${as_postgres[@]}" /usr/bin/python3 writable.py writes $POSTGRES/1 $POSTGRES/2
    start_patroni 1
    becomes_primary 1
    start_patroni 2
    follows 2
}

# terms prints each change of the server or the timeline that has accepted writes.
terms() { uniq $POSTGRES/writes; }
never_two_primaries() {
    terms | sort --check --unique --numeric-sort --key 2 || die "two servers were writable at once: $(terms | head -20 | paste -sd,)"
}
# has_written HOST LINES is true if the latest write went to that host, and the log has more than that many lines.
has_written() { awk -v host="$1" -v lines="$2" 'END { exit !(NR > lines && $1 == host) }' $POSTGRES/writes; }
holds_leader_key() { holder "$1" $LEADER_KEY && [ "$(api "$1" "kv/$LEADER_KEY?raw")" = "host$1" ]; }
becomes_primary() {
    until_ok 120 has_written "$1" "$(wc -l <$POSTGRES/writes)"
    until_ok 30 holds_leader_key "$1"
    never_two_primaries
}
# follows HOST waits until that server replicates the other one, and Patroni knows it as a member.
follows() {
    until_ok 180 has_replicated "$1" "$(sql $((3 - $1)) "SELECT now()")"
    until_ok 60 holder "$1" "service/shop/members/host$1"
}
has_replicated() { [ "$(sql "$1" "SELECT pg_is_in_recovery() AND max(at) > '$2' FROM probes")" = t ]; }

# keeps_primary HOST FAULT [SUSTAIN] runs the first function once and the second one every second, for longer than a
# session lasts without renewals. The primary must neither lose its lock nor step down.
keeps_primary() {
    local session before end
    session=$(holder "$1" $LEADER_KEY)
    before=$(terms)
    $2
    end=$((SECONDS + TTL + 10))
    while ((SECONDS < end)); do
        sleep 1
        ${3:-true}
    done
    becomes_primary "$1"
    [ "$(terms)" = "$before" ] || die "the primary has stepped down: $(terms | paste -sd,)"
    [ "$(holder "$1" $LEADER_KEY)" = "$session" ] || die "the leader key has another session"
}

# crash_database HOST kills Patroni and stops PostgreSQL at once, so that nothing releases the leader key.
crash_database() {
    local postmaster
    postmaster=$(head -1 "$POSTGRES/$1/shop/postmaster.pid")
    finish "patroni$1" KILL
    kill -QUIT "$postmaster"
    until_ok 60 test ! -e "$POSTGRES/$1/shop/postmaster.pid"
}
