#!/usr/bin/env bash
# limit: 900
# release: 0.14.0
# A cluster that lacks room for the reserve keeps its space and its snapshots when it is upgraded. It gets the reserve
# once it has had that room, and can then begin parity although it is full.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
export QUORUMFS_CLUSTER=$C
fill() { dd if=/dev/urandom of="$M/$1" bs=1M count="$2" conv=fsync status=none; }
has_snapshot() { compgen -G "$M/.snapshots/weekly-*/old" >/dev/null; }
has_switched() { [ "$(field "$1" format_level)" = 0.15.0 ]; }
offers() {
    local mib
    mib=$(df --output=avail -m "$M" | tail -1)
    ((mib >= $1 && mib <= $2))
}
cd "$WORK"
mkdir -p "$D/log"
for n in 1 2 3; do
    disk $n 250M
    QFS=$OLD node $n --cluster "$C" --new
done
healthy
mount_cluster "$M"
put_files docs 2
fill old 110
q snapshot schedule --weekly 1 --when-full delete
until_ok 30 has_snapshot
rm "$M/old"

say "the upgrade takes neither space nor a snapshot"
for n in 1 2 3; do
    end $n
    node $n --cluster "$C"
    healthy
done
for n in 1 2 3; do until_ok 30 has_switched $n; done
fill new 10
intact docs
has_snapshot || die "the snapshot has been deleted"
expect 0 "coding begins only after you have freed" q volume create /docs --parity --dry-run

say "the reserve begins when there is room for it"
rm "$M/new"
q snapshot schedule --off
q snapshot delete "$(basename "$M"/.snapshots/weekly-*)"
mkdir "$M/films"
until_ok 60 offers 20 60
expect 1 "No space left" fill films/all 250
sum=$(cksum <"$M/films/all")
advises "cluster-(full|filling)" "volume create PATH --parity --dry-run"
expect 0 "Nothing was changed" q volume create /films --parity --dry-run
[[ $said != *"after you have freed"* ]] || die "$said"
q volume create /films --parity
await "parity['coded_bytes'] > 20 * $MIB"
parity on --after 0s
await "parity['coded_bytes'] > 60 * $MIB and not moving_bytes"
fill later 10
[ "$(cksum <"$M/films/all")" = "$sum" ] || die "the film has changed"
