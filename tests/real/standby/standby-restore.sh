#!/usr/bin/env bash
# limit: 400
# The ways of docs/STANDBY.md to get files back, also from the data disk of a machine that was reinstalled.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
on home volume create /kubernetes/pvc-OLD
mkdir -p home/mnt/home/ann
echo good | tee home/mnt/home/ann/notes.txt >home/mnt/kubernetes/pvc-OLD/data
setfattr -n trusted.quorumfs.claim -v default/data home/mnt/kubernetes/pvc-OLD
filesystem store 1G
expect 0 "" site vault init --standby "$(token home)" --data disk --store store
refute grep "too small" <<<"$said"
on home snapshot schedule --off
copy home vault
good=$(readlink vault/mnt/latest)

say "commands accept the paths of the standby's mount"
for dir in "$V/mnt/latest" "$V/mnt/$good" vault/mnt/latest latest; do
    on vault backup -q --path "$dir/home/ann" - | tar -xO notes.txt | grep -qx good
    expect 0 "$good" on vault undelete --list "$dir/home/ann/notes.txt"
    on vault du "$dir/home"
done
(cd vault/mnt/latest/home && expect 0 "$good" q undelete --list ann/notes.txt)
mkdir part
q mount "$V:$V/mnt/latest/home/ann" part
grep -qx good part/notes.txt
umount part
expect 1 "with .cp" on vault undelete "$V/mnt/latest/home/ann/notes.txt"
expect 0 good on vault kv get "$V/mnt/latest/home/ann/notes.txt"
expect 1 "with .cp" on vault undelete --from latest "$V/mnt/latest/home/ann/notes.txt"
install "$QFS" program
chmod a+rx "$WORK" "$WORK/.."
expect 0 "$good" setpriv --reuid 1234 --regid 1234 --clear-groups ./program undelete --list "$V/mnt/latest/home/ann/notes.txt"

say "kv lists the keys of a copy"
keys() { on vault kv list "$@" | sed "s|^.snapshots/$good/||"; }
expect 1 "full path in its mount" on vault kv list
diff <(on home kv list --values) <(keys --values "$V/mnt/latest")
[ "$(keys "$V/mnt/latest/ho" --to z)" = home/ann/notes.txt ] || die "wrong keys for a prefix"
[ "$(keys "$V/mnt/latest/" --to "$V/mnt/latest/i")" = home/ann/notes.txt ] || die "wrong keys for --to"
[ "$(keys "$V/mnt/latest/" --from "$V/mnt/latest/i")" = kubernetes/pvc-OLD/data ] || die "wrong keys for --from"
for bound in --from=z --to=.a; do expect 0 '^$' on vault kv list "$V/mnt/latest/" $bound; done

say "a file that is closed and deleted between two copies stays closed, and the standby's schedule omits no volume"
on home volume create /db --no-scheduled-snapshots
echo good | tee home/mnt/home/ann/{secret,public} >home/mnt/db/table
copy home vault
old=$V/mnt/$(readlink vault/mnt/latest)/home/ann
chmod go= home/mnt/home/ann/secret
rm home/mnt/home/ann/{secret,public}
on vault snapshot schedule --every 1s --keep 9
copy home vault
expect 1 "Permission denied" setpriv --reuid 1234 --regid 1234 --clear-groups cat "$old/secret"
expect 0 good setpriv --reuid 1234 --regid 1234 --clear-groups cat "$old/public"
scheduled=$(find "$V/mnt/" -maxdepth 1 -name 'every-*' | sort | tail -1)
for prefix in "" d db db/t; do expect 0 db/table on vault kv list "$scheduled/$prefix"; done
on vault snapshot schedule --off
mv home/mnt/{db,renamed}
copy home vault
expect 0 db/table on vault kv list "$scheduled/db/"
expect 0 renamed/table on vault kv list "$V/mnt/latest/renamed/"

say "a deleted base is hidden, and its name is free"
on home snapshot create nightly
on vault standby sync
hidden=$(on home snapshot delete --dry-run nightly 2>&1 | grep -o '\.standby-[0-9]*')
on home snapshot delete nightly
refute shows "nightly|standby" ls -a home/mnt/.snapshots
refute shows "nightly|standby" on home snapshot list
on vault standby verify
on home snapshot delete "$hidden"
expect 1 "no snapshot named" on home snapshot delete "$hidden"
on home snapshot create nightly

say "the manual's commands"
# example HEADING runs it on the source. `ssh vault` runs its command on the standby.
example() {
    manual_example STANDBY "$1" | sed "s|ssh vault \([^|>]*\)/mnt/quorumfs|QUORUMFS_CLUSTER=$V \1$V/mnt|; s|/mnt/quorumfs|$WORK/home/mnt|g" |
        QUORUMFS_CLUSTER=$WORK/home PATH=${QFS%/*}:$PATH bash -exo pipefail
}
rm -r home/mnt/home/ann/notes.txt
example "One file"
example "One folder"
on home volume create /kubernetes/pvc-NEW
expect 0 default/data example "A Kubernetes claim"
for file in home/ann/notes.txt.restored home/ann.restored/notes.txt kubernetes/pvc-NEW/data; do grep -qx good home/mnt/$file; done
never_compared

say "a mount of the latest copy stays with that copy"
q mount -o snapshot=latest "$V" part
echo ruined >home/mnt/home/ann/notes.txt
copy home vault
grep -qx good part/home/ann/notes.txt
expect 0 '^good$' on vault kv get "$WORK/part/home/ann/notes.txt"
umount part
q mount -o "snapshot=$good" "$V:/home" part
expect 0 '^good$' on vault kv get "$WORK/part/ann/notes.txt"
(cd part && expect 0 '^good$' q kv get ann/notes.txt)
on vault backup -q --path "$WORK/part/ann" - | tar -xO notes.txt | grep -qx good
umount part
expect 0 "M notes.txt" on vault snapshot diff "$good" latest --path "$V/mnt/latest/home/ann"

say "init adopts only the stopped data of a lone machine, with all its disks"
expect 1 "stop it first" site other init --adopt --data disk
expect 1 "holds no data" site other init --adopt --data absent
on vault snapshot schedule --hourly 1
on vault down
rm -r vault
expect 1 "with --adopt" site vault init --data disk
mkdir moved
mount --move store moved
expect 1 "store $WORK/store" site vault init --adopt --data disk
mount --move moved store
fallocate --length 600M home/mnt/large
filesystem tiny 400M
expect 0 "warning: the standby is too small" site small init --standby "$(token home)" --data tiny/data --no-mount
halt small
site second join "$(on home token create)" --no-mount
for name in home second; do halt $name; done
expect 1 "has other members" site other init --adopt --data home/n1
shift_clock 7200
for _ in 1 2; do on vault init --adopt --data disk --address 127.0.0.99:7100; done
expect 0 "127.0.0.99" on vault member list
expect 0 "schedule: --hourly 1 --when" on vault snapshot schedule

say "a promotion keeps the last good copy until it is released"
before=$(ls vault/mnt/.snapshots)
expect 0 "standby release" on vault standby promote --force
has_new_snapshot() { [ "$(ls vault/mnt/.snapshots)" != "$before" ]; }
until_ok 60 has_new_snapshot
for name in $before; do test -d "vault/mnt/.snapshots/$name"; done
on vault undelete --replace --from "$good" "$V/mnt/home"
grep -qx good vault/mnt/home/ann/notes.txt
expect 0 "kept from before the promotion" on vault status
expect 0 "deleted [1-9]" on vault standby release
refute shows "$good " on vault snapshot list
expect 0 "no snapshots are kept" on vault standby release
site third join "$(on vault token create)"
grep -qx good third/mnt/home/ann/notes.txt
