#!/usr/bin/env bash
# Writes tests/fixtures/replay/RELEASE.tar.xz: a long log with every kind of change that the release can be led to make.
# usage: RELEASE=NAME QFS=$(tests/real/old/build.sh NAME) WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-replay.sh
#
#     n1          the data directory of the only remaining member, without a checkpoint
#     digests     lines "INDEX DIGEST" that the release reported on the way; the last is that of the log's end
#     contents/   what it showed in the tree and in each snapshot
#     placement/  from 0.4.0 on, the n1 and digests of a second cluster, whose four members move and code data
#
# Leases, locks and sessions are gone in the end, so only the earlier digests tell whether their rules have changed.
# shellcheck disable=SC2016 # The server expands its own id.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
# shellcheck source=tests/real/lib/gateway.sh
. "$TOP/tests/real/lib/gateway.sh"
# shellcheck source=tests/real/lib/contents.sh
. "$TOP/tests/real/lib/contents.sh"
# shellcheck source=tests/real/old/contender.sh
. "$TOP/tests/real/old/contender.sh"
export LC_ALL=C
use_fixture_sites
P=$WORK/plain W=$WORK/writeback seed=0

# since MINOR is true from release 0.MINOR.0 on.
since() { [[ $RELEASE == 0.* ]] && (($(cut -d. -f2 <<<"$RELEASE") >= $1)); }
ask() { q "$@" -C "$C"; }
kv() { q kv -C "$C" "$@"; }
note_digest() { until_ok 30 append_digest; }
append_digest() {
    ask status --json | tr -d ' \n",' | grep -Po 'digest_index:\K[0-9]+digest:[0-9a-f]{16}' |
        sed -n '1s/digest:/ /p' | grep . >>digests
}
# attach POINT [OPTIONS]
attach() {
    mkdir -p "$1"
    q mount -o "allow_other${2:+,$2}" --pidfile "$1.pid" --log "$1.log" "$C${3:-}" "$1"
}
detach() {
    umount "$1"
    until_ok 60 flock -n "$1.pid" true
}
# churn STEPS DIR... also notes a digest while the files are open.
churn() {
    local pause
    python3 "$TOP/tests/real/old/churn.py" $((++seed)) "$@" &
    for pause in 0.3 0.2; do sleep $pause && note_digest; done
    wait $!
    note_digest
}
both() { churn "$1" "$P/$2" "$W/$2"; }
start() { node "$@" --election 1s --segment 256K --checkpoint 1G --trail 1G; }

# The cluster begins as the standby of another one, and then has a standby itself.
standbys() {
    site origin init
    on origin snapshot schedule --off
    on origin volume create /imported --size 50M
    ! since 7 || on origin quota set 4322 --files 5000
    ! since 9 || on origin compression on
    ! since 13 || on origin snapshot schedule --volume /imported --weekly 1
    ! since 14 || on origin volume create /own-history --no-scheduled-snapshots
    ! since 14 || on origin snapshot schedule --volume /own-history --every 1s --keep 2
    site home init --standby "$(on origin token create --standby)"
    for _ in 1 2 3; do
        churn 60 "$SITES/origin/mnt/imported"
        ! since 14 || churn 60 "$SITES/origin/mnt/own-history"
        copy origin home
    done
    on home standby set --max-lag 2h
    on home standby sync
    on origin standby demote
    on home standby promote
    halt origin
    ! since 7 || on home standby release
    ! since 9 || on home compression off
    on home snapshot schedule --off
    ! since 13 || on home snapshot schedule --volume /imported --off
    ! since 14 || on home snapshot schedule --volume /own-history --off
    site vault init --standby "$(on home token create --standby)" --no-mount
    copy home vault
    note_digest
    on home standby demote
    note_digest
    halt vault
    on home standby promote --force
    on home standby remove vault
    for name in $(on home snapshot list | awk '/UTC/ { print $1 }' | sed 1d); do on home snapshot delete "$name"; done
}

machines() {
    ask snapshot schedule --off
    on client join "$(ask token create --role read-write)"
    q kv -C "$SITES/client" put joined yes
    halt client
    ask volume create /confined
    q cert issue --ca home/tls --name confined --role read-write --volume /confined --out confined.pem
    kv put --identity confined.pem confined/key inside
    kv put --identity confined.pem outside refused || true
    ask backup --identity confined.pem --path /confined confined.tar
    note_digest
    since 4 || return 0
    ask token revoke "$(ask token create)"
    ask cert revoke --name client
}

keys() {
    local i
    install -d -o 4321 -g 4322 "$P/keys"
    for i in {1..8}; do
        kv put "keys/$((i % 3))/k$((i % 4))" "$(seq $((i * i * i)))"
        kv append "keys/log$((i % 2))" "$(seq $((i * 4)))"
        kv cas keys/0/k3 "$(seq 27)" "swapped $i" || [ $? -ge 4 ]
        printf 'if absent keys/t%s\nthen put keys/t%s new\nelse delete keys/t%s\nelse append keys/log0 gone\n' \
            $((i % 3)){,,} | kv txn || [ $? = 5 ]
    done
    kv put shared/f1 "over a file"
    kv cas --absent keys/once first
    kv delete keys/1/k1
    expect 1 . kv put keys/once/below refused
    ! since 6 || kv put --replace keys/once second
    note_digest
}

entries() {
    local i lasting brief
    gateway a --token-file "$WORK/token" --node-name host1
    lasting=$(new_session a '{"Name": "lasting", "TTL": "24h"}')
    brief=$(new_session a '{"Name": "brief", "TTL": "10m", "Behavior": "delete"}')
    for i in {1..12}; do puts a "app/$((i % 3))/k$i?flags=$i" "$(seq $((i * i)))"; done
    puts a "app/leader?acquire=$lasting" host1
    puts a "app/brief?acquire=$brief" host1
    puts a "app/removed?acquire=$lasting" first
    rm "$P/services/app/removed"
    note_digest
    api a PUT "kv/app/leader?acquire=$brief" -d refused
    api a PUT "kv/app/1/k1?cas=1" -d refused
    api a PUT txn -d '[{"KV": {"Verb": "set", "Key": "app/t", "Value": "dA=="}}, {"KV": {"Verb": "delete-tree", "Key": "app/2"}}]'
    api a PUT "session/renew/$lasting"
    api a PUT "kv/app/leader?release=$lasting" -d host1
    api a DELETE "kv/app/0?recurse"
    note_digest
    api a PUT "session/destroy/$brief"
    stop_gateway a
}

volumes() {
    ask volume create /limited --size 300K --files 25
    ask volume create /deleted
    ask volume delete /deleted
    chmod 777 "$P/limited"
    both 150 limited
    ask volume set /limited --size 10M --files 1000
    since 4 || return 0
    ask volume create /scratch --no-snapshots
    both 60 scratch/in
    since 7 || return 0
    ask quota set 4321 --size 200K --files 20
    ask quota set --group 4322 --files 15
    ask quota set --default --size 1M
    both 150 shared
    ask quota unset 4321
    ask quota set --group 4322 --files 5000
    ask quota set --default --size 100M
    since 12 || return 0
    ask volume create /database --no-scheduled-snapshots
    attach "$WORK/exclusive" exclusive :/database
    churn 60 "$WORK/exclusive/in"
    detach "$WORK/exclusive"
}

has_own_snapshot() { compgen -G "$P/history/.snapshots/every*"; }
volume_snapshots() {
    ask volume create /history --exclusive --no-scheduled-snapshots
    ask volume set /history --shared
    both 60 history/in
    for name in own discarded; do
        ask snapshot create --volume /history $name
        both 40 history/in
    done
    ask snapshot delete --volume /history discarded
    ask snapshot schedule --volume /history --every 1s --keep 1
    until_ok 60 has_own_snapshot
    both 60 history/in
    sleep 2
    ask snapshot schedule --volume /history --off
    ask volume clone /history /cloned
    ask volume rollback /history own
    note_digest
    ask volume create /removed --size 1M
    ask snapshot create --volume /removed last
    ask snapshot delete --all --volume /removed
    ask volume delete /removed
}

# A pid file cannot be destroyed from elsewhere, and a held volume has one writer.
refusals() {
    sh -c 'set -C; echo $$ >"$0"; exec sleep 600' "$P/server.pid" &
    until_ok 60 test -s "$W/server.pid"
    note_digest
    expect 1 busy kv delete server.pid
    expect 1 busy kv put server.pid other
    expect 1 busy mv "$W/keys/once" "$W/server.pid"
    note_digest
    kill $!
    until_ok 60 kv delete server.pid
    attach "$WORK/exclusive" exclusive :/database
    expect 1 . kv put database/key refused
    note_digest
    detach "$WORK/exclusive"
}

services() {
    local host contenders=()
    ask volume create /served --exclusive
    for host in first second; do
        contend "$C" served $host
        contenders+=($!)
        until_ok 60 service_shows "$C" served $host
    done
    until_ok 60 service_shows "$C" served running
    note_digest
    expect 1 . ask volume delete /served
    expect 1 busy mv "$P/served" "$P/renamed"
    ask service move served --to second
    note_digest
    ask service stop served
    note_digest
    ask service start served
    kill "${contenders[@]}"
    wait "${contenders[@]}"
    note_digest
}

# A file that is closed and then deleted keeps its last permissions. A running program cannot be overwritten.
last_rights() {
    mkdir "$P/closed"
    for name in deleted replaced kept; do echo $name >"$P/closed/$name"; done
    ask snapshot create open
    chmod 600 "$P/closed"/*
    rm "$P/closed/deleted"
    sed -i s/e/E/ "$P/closed/replaced"
    mv "$P/closed/kept" "$P/closed/renamed"
    note_digest
    ask undelete --from open /closed/deleted
    cp /bin/sleep "$P/closed/program"
    "$P/closed/program" 600 &
    until_ok 60 grep -q program /proc/$!/comm
    expect 1 busy cp /bin/true "$W/closed/program"
    note_digest
    kill $!
    ask snapshot schedule --when-full delete
    ask snapshot schedule --when-full keep-day
}

has_scheduled_snapshot() { ask snapshot list | grep -q ^every; }
snapshots() {
    local name
    for name in first dropped second; do
        ask snapshot create $name
        both 80 shared
        both 30 limited
    done
    ask snapshot delete dropped
    cp "$P/.snapshots/first/keys/log0" "$P/from-snapshot"
    rm -r "$P/keys/2"
    ask undelete --from first /keys/2
    echo changed >>"$P/keys/log1"
    ! since 5 || ask undelete --replace --from first /keys/log1
    ! since 6 || ask snapshot schedule --when-full keep
    ask snapshot schedule --every 1s --keep 1
    until_ok 60 has_scheduled_snapshot
    both 100 shared
    sleep 2
    ask snapshot schedule --off
}

compression() {
    yes "$(seq 50)" | head -c 200K >"$P/rewritten"
    ask compression on
    sleep 2 # The mounts learn the setting.
    yes "$(seq 60)" | dd of="$W/packed" bs=200K count=1 iflag=fullblock conv=fsync status=none
    cp "$P/packed" "$P/clone"
    seq 100 | dd of="$P/packed" bs=5000 seek=21 conv=notrunc status=none
    both 100 shared
    ! since 10 || ask compression rewrite /rewritten
    ask compression off
}

# A mount keeps the pages of a mapping that a full volume refuses, and marks their file.
kept_pages() {
    ask volume create /full --size 8K
    truncate -s 64K "$P/full/mapped"
    python3 -c 'import mmap, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
    pages[:] = b"k" * len(pages)' "$P/full/mapped" || true
    sync "$P/full/mapped" || true
    sleep 1
    note_digest
    ask volume set /full --size 1M
    until_ok 60 sync "$P/full/mapped"
}

# interruption DIR COMMAND...: a write-back mount loses its session while it has a lock and uncommitted changes, and then
# returns. The command runs while it is silent.
interruption() {
    mkdir "$W/$1"
    python3 - "$W/$1" "$(pid_of 1)" "$(<"$W.pid")" <<'END' &
import contextlib, fcntl, os, signal, sys, threading, time
top, node, mount = sys.argv[1:]
files = [open(f"{top}/{name}", "wb", buffering=0) for name in ("unlinked", "locked", "resumed", "damaged")]
os.unlink(f"{top}/unlinked")
fcntl.flock(files[1], fcntl.LOCK_EX)
for file in files * 20:
    file.write(b"committed\n")
    with contextlib.suppress(OSError):  # It also reports the losses of an earlier interruption.
        os.fsync(file.fileno())
os.kill(int(node), signal.SIGSTOP)
for file in files[2:]:  # A write without a lease would block.
    threading.Thread(target=file.write, args=[b"late\n"]).start()
time.sleep(2)
os.kill(int(mount), signal.SIGSTOP)
open("interrupted", "w").close()
while os.path.exists("interrupted"):
    time.sleep(0.5)
END
    local holder=$!
    until_ok 60 test -e interrupted
    end 1
    start 1
    note_digest
    "${@:2}"
    until_ok 120 has_one_mount
    note_digest
    kill -CONT "$(<"$W.pid")"
    until_ok 60 touch "$W/returned"
    note_digest
    rm interrupted
    wait $holder
    both 50 shared
}
has_one_mount() { ask status --json | grep -Eq '"mounts": ?1\b'; }

# A change of members is an entry that is no batch.
learner() {
    start 2 --join "$C"
    ask member add "2=$(addr 2)" --learner
    both 100 shared
    ask member remove 2
    end 2
    both 100 shared
}

# finish leaves the log in $D/n1 and its digests in the current directory.
finish() {
    note_digest
    end 1
    refute compgen -G "$D/n1/ckpt-*"
    rm "$D/n1/lock"
    find "$D/n1" -type f -exec fallocate --dig-holes {} \;
    mv "$D/n1" .
    sort -nu -o digests digests
}

# A member takes a checkpoint when it becomes the only voter, so the placement of data has a cluster of its own.
placement() {
    local n
    mkdir placement
    cd placement
    addr() { echo "127.0.0.1:720$1"; }
    D=$WORK/four C=$(for n in {1..4}; do echo "$n=$(addr "$n")"; done | paste -sd,)
    for n in {1..4}; do start "$n" --cluster "$C" --new; done
    attach "$P"
    ask transfer 1
    ! since 12 || for n in {1..4}; do ask member zone "$n" "room$((n % 2))"; done
    ask copies 2 --repair-after 2s
    for n in {1..8}; do yes "file $n" | head -c 300K >"$P/large$n"; done
    churn 100 "$P/shared"
    sleep 5
    if since 13; then
        ask volume create /films --parity
        ask copies 3
        ask parity on --volumes --after 0s
        for n in {1..4}; do yes "film $n" | head -c 300K >"$P/films/$n"; done
        sleep 10
        note_digest
        ask copies 2
        ask parity on --all
    fi
    ! since 11 || ask parity on --after 0s
    sleep 5
    rm "$P"/large[2-6]
    note_digest
    end 4
    sleep 15
    churn 50 "$P/shared"
    ask member remove 4 --force
    sleep 5
    detach "$P"
    finish
    for n in 2 3; do end "$n"; done
    cd ..
}

C=$SITES/home
if since 6; then standbys; elif since 3; then site home init; fi
if since 3; then
    machines
    halt home
    mv home/n1 "$D"
    C=$(grep -Eo '127[0-9.]+:7100' home/cluster | head -1)
    addr() { if [ "$1" = 1 ]; then echo "$C"; else echo "127.0.0.1:710$1"; fi; }
    start 1
else
    C=$(addr 1) new=${RELEASE#e6c40c7}
    start 1 --cluster "1=$C" ${new:+--new}
fi
attach "$P"
if since 2; then attach "$W" writeback; else attach "$W"; fi
! since 4 || attach "$WORK/watching" inotify
for _ in 1 2 3; do both "$(since 3 && echo 200 || echo 600)" shared; done
churn 200 "$W/alone"
keys
! since 4 || detach "$WORK/watching"
! since 2 || ask backup "$WORK/backup.tar"
! since 2 || ask cert revoke --serial 0123456789abcdef
if since 3; then volumes; fi
if since 3; then snapshots; fi
if since 8; then entries; fi
if since 9; then compression; fi
if since 13; then volume_snapshots; fi
if since 13; then refusals; fi
if since 14; then services; fi
if since 14; then last_rights; fi
if since 9; then kept_pages; fi
yes fragment | dd of="$P/fragmented" bs=1K count=200 iflag=fullblock oflag=sync status=none
interruption conflict cp "$P/keys/once" "$P/conflict/damaged"
if since 2; then interruption eviction flock "$P/eviction/locked" true; fi
learner
detach "$W"
detach "$P"

mkdir contents
attach "$P"
contents "$P" >contents/tree
if since 3; then
    for name in "$P"/.snapshots/*; do contents "$name" >"contents/snapshot-${name##*/}"; done
fi
detach "$P"
finish
parts=(n1 digests contents)
if since 4; then
    placement
    parts+=(placement)
fi
tar -cSJf "$TOP/tests/fixtures/replay/$RELEASE.tar.xz" --numeric-owner "${parts[@]}"
