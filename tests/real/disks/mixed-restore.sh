#!/usr/bin/env bash
# limit: 300
# A data disk that has run with another copy of the data directory is left alone, and so is one that is newer than it. The
# SSD cache of one `recover` gives no wrong bytes after another one.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
losetup --find >/dev/null 2>&1 || skip "there is no loop device"
mkfs.ext4 -q image 128M >/dev/null # On the machine's disk, it is slow enough to get an SSD cache.
mkdir slow
mount -o loop image slow
disk 1 256M
C=1=$(addr 1) store=$WORK/slow/store
store_is() { q disk list -C "$C" | grep -Eq "^1 +store +$1"; }
# start STATE [OPTION...]
start() {
    run_node 1 --cluster "$C" --store "$store" "${@:2}"
    until_ok 30 store_is "$1"
}
has_moved() { ! grep -qs "MARK$1" "$D"/n1/seg-* "$D"/n1/pay-*; }
# work NAME writes keys, and stops the node once they are on the data disk.
work() {
    local i
    for i in $(seq 12); do
        { printf 'MARK%s' "$1" && head -c 16000 /dev/urandom; } >"$1$i"
        q kv -C "$C" put "$1$i" "@$1$i"
    done
    for i in $(seq 4); do head -c 1000000 /dev/zero | q kv -C "$C" put filler -; done
    until_ok 60 has_moved "$1"
    end 1
}
has_keys() { for i in $(seq 12); do q kv -C "$C" get "$1$i" | cmp - "$1$i"; done; }
save() { mkdir "$1" && cp -a "$D/n1" "$store" "$1"; }
# restore DATA STORE
restore() {
    rm -r "${D:?}"/n1/* "$store"
    cp -aT "$1/n1" "$D/n1"
    cp -aT "$2/store" "$store"
}
recover() { q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes >/dev/null; }

start ok --new
work old
save monday
start ok
work first
save tuesday
restore monday monday
start ok
work other
save wednesday
start ok
work later
save thursday

for pair in tuesday:wednesday tuesday:thursday thursday:tuesday; do
    say "the data directory and the data disk are from $pair"
    restore "${pair%:*}" "${pair#*:}"
    start foreign
    logged n1 "restore both from the same backup"
    end 1
    diff -r "${pair#*:}/store" "$store"
done

say "the advice helps, and an older data disk of the same history is still used"
restore tuesday tuesday
start ok
has_keys first
end 1
restore tuesday monday
start ok
has_keys old
end 1

for newer in wednesday thursday; do
    say "the data directory is from monday, and the data disk from $newer"
    restore monday $newer
    expect 1 "has newer file data" timeout 30 "$QFS" node --id 1 --data "$D/n1" --listen "$(addr 1)" --store "$store"
    diff -r $newer/store "$store"
done

for newer in tuesday thursday; do
    say "the data disk from $newer is mounted after the older data directory has run"
    # The scan meets this unused segment before any newer data.
    last=$(find $newer/store -name 'pay-*' | sort | tail -1)
    truncate -r "$last" "$newer/store/$(printf pay-%016x $((0x${last##*-} + 1)))"
    restore monday $newer
    mv "$store" slow/away
    start missing
    for i in $(seq 8); do head -c 1000000 /dev/urandom | q kv -C "$C" put "fork$i" -; done
    end 1
    start missing
    mv -T slow/away "$store"
    until_ok 30 store_is failed
    logged n1 "newer writes than the data directory"
    has_keys old
    end 1
    diff -r $newer/store "$store"
done

say "the operator gives up the newer data"
start failed
touch "$store/new"
until_ok 30 store_is ok
has_keys old
end 1
start ok
has_keys old
end 1
restore monday thursday

say "a recovery continues from the older data directory, and keeps the newer data"
recover
start failed
has_keys old
logged n1 "newer writes than the recovered cluster"
end 1
diff -r thursday/store "$store"

say "two recoveries of one backup"
restore monday monday
recover
start ok
work one
save recovered
grep -rqs MARKone "$D/n1/hot"
restore monday monday
recover
start ok
work two
rm -r "$D/n1/hot"
cp -a recovered/n1/hot "$D/n1/hot"
start ok
has_keys two
has_keys old
end 1
