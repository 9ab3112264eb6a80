# shellcheck shell=bash disable=SC2016,SC2154 # The scripts for `on` are expanded in the containers.
# upgrade.sh - a rolling upgrade from the archive of 0.14.0, while SQLite readers hold locks on two mounts. Both read the
# database `shared`. Each also reads one of its own, because the other's lock would hide the loss of its lock.

# ask HOST SQL passes statements to the host's reader, and waits until they have succeeded.
ask() {
    local mark=done-$((++questions))
    on "$1" "echo \"$2; SELECT '$mark';\" 1<>questions"
    eventually on "$1" "grep -x $mark answers || ! systemctl -q is-active reader"
    expect 0 "^$mark$" on "$1" "tail -n 2 answers"
}
# The readers have a small cache, so this reads the files again.
has_rows() {
    ask "$1" "SELECT (SELECT count(*) FROM main.t), (SELECT count(*) FROM own.t)"
    grep -qFx "$2|$2" <<<"$said" || die "the reader on host$1 has not $2 rows: $said"
}
start_reader() {
    on "$1" "mkfifo questions; systemd-run --quiet --unit reader sh -c 'exec sqlite3 -bail $M/shared <>/srv/questions >/srv/answers 2>&1'"
    eventually on "$1" "test -e answers"
    ask "$1" "ATTACH '$M/own$1' AS own; PRAGMA main.cache_size = 5; PRAGMA own.cache_size = 5; BEGIN"
    has_rows "$1" 1000
}
insert() { on "$1" "sqlite3 $M/$2 'INSERT INTO t VALUES (0)'"; }
readers_exclude_writers() {
    local n database
    for n in 1 2 3; do
        for database in shared own1 own2; do expect 5 "database is locked" insert $n $database; done
    done
    for n in 1 2; do has_rows $n "$1"; done
}

upgrade_host() {
    healthy
    expect 0 "quorumfs $VERSION is installed" on "$1" ./install
    expect 1 '^0$' on "$1" 'readlink /proc/[0-9]*/exe | grep -c deleted'
    eventually on "$1" "journalctl | grep 'took over .*(quorumfs $VERSION)'"
    expect 0 "^quorumfs_build_info.*version=\"$VERSION\"" \
        on "$1" "exec 3<>/dev/tcp/127.0.0.1/7180; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3"
}

test_upgrade() {
    local n database joins questions=0
    [ -d "$CACHE/archive-0.14.0" ] || die "release 0.14.0 is not in the git history; run 'git fetch --unshallow'"
    for n in 1 2 3; do
        ROOT=debian-$((12 + n % 2)) create $n
        cp -a "$CACHE/archive-0.14.0" "$WORK/host$n/srv/old"
        tar -xf "$WORK/srv/x86_64.tar.gz" -C "$WORK/host$n/srv" --strip-components=1
    done
    boot 1 2 3
    for n in 1 2 3; do expect 0 "0.14.0 is installed" on $n old/install; done
    mapfile -t joins < <(on 1 "quorumfs init --http 127.0.0.1:7180" | sed -n 's/.* qfs1/quorumfs join qfs1/p')
    expect 0 mounted on 2 "${joins[0]} --http 127.0.0.1:7180 --writeback"
    expect 0 mounted on 3 "${joins[1]} --http 127.0.0.1:7180"
    for database in shared own1 own2; do
        on 3 "sqlite3 $M/$database 'CREATE TABLE t AS SELECT randomblob(200) FROM generate_series(1, 1000)'"
    done
    for n in 1 2; do start_reader $n; done

    say "the locks stay through each machine's upgrade and the switch of the formats"
    for n in 1 3 2; do
        readers_exclude_writers 1000
        expect 0 '"format_level": "0.14.0"' on 1 "quorumfs status --json"
        upgrade_host $n
    done
    eventually on 1 "quorumfs status --json | grep -c '\"format_level\": \"0.15' | grep -x 3"
    readers_exclude_writers 1000

    say "a writer gets through once both readers have finished, and they see its rows"
    ask 1 COMMIT
    expect 5 "database is locked" insert 3 shared
    ask 2 COMMIT
    for database in shared own1 own2; do
        insert 3 $database
        expect 0 '^ok$' on 1 "sqlite3 $M/$database 'PRAGMA integrity_check'"
    done
    for n in 1 2; do ask $n BEGIN; has_rows $n 1001; done
    upgrade_host 2
    readers_exclude_writers 1001

    say "the commands and the installer of 0.14.0 read the new version"
    healthy
    expect 0 " $VERSION +host2:$M\$" on 1 "old/bin/quorumfs top"
    [ "$VERSION" = 0.14.0 ] || expect 1 --allow-downgrade on 1 old/install
    for n in 1 2; do on $n "systemctl stop reader"; done
    power_off 1 2 3
}
