#!/usr/bin/env bash
# limit: 200
# tier: gate
# An owner gets a file back from the snapshots that a standby has taken of a volume, also after the volume is deleted.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
as_user() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
chmod a+rx "$WORK" "$WORK/.."
site home init
on home snapshot schedule --off
on home volume create /db --no-scheduled-snapshots
on home snapshot schedule --volume /db --daily 3
mkdir home/mnt/{plain,closed}
for volume in /moved /closed/inner; do on home volume create $volume; done
echo orders | tee home/mnt/db/{table,secret}
site vault init --standby "$(token home)"
copy home vault
first=$V/mnt/$(readlink vault/mnt/latest) latest=$V/mnt/latest
chmod go= home/mnt/db/secret
echo ruined >home/mnt/db/table
on home snapshot delete --all --volume /db
copy home vault

say "every copy shows them in the volume's root, and nowhere else"
name=$(ls "$latest/db/.snapshots")
[[ $name == daily-* ]] || die "the snapshots are '$name'"
for root in "$latest" "$first" "$latest"; do expect 0 '^orders$' as_user cat "$root/db/.snapshots/$name/table"; done
expect 1 "Permission denied" as_user cat "$latest/db/.snapshots/$name/secret"
for dir in . plain "db/.snapshots/$name"; do refute test -e "$latest/$dir/.snapshots"; done
[ "$(ls -A "$latest/db")" = $'secret\ntable' ]
on vault backup -q --snapshot "$name" --path /db - | tar -xO table | grep -qx orders

say "an older copy is no way around the directories that protect a volume now"
chmod go= home/mnt/closed
mv home/mnt/moved home/mnt/closed
for volume in moved inner; do
    echo wages >home/mnt/closed/$volume/file
    on home snapshot schedule --volume /closed/$volume --daily 3
done
copy home vault
only_root_reads_wages() {
    for root in "$first"/{moved,closed/inner}; do
        snapshot=$root/.snapshots/$(ls "$root/.snapshots")
        grep -qx wages "$snapshot/file"
        expect 1 "$1" as_user cat "$snapshot/file"
        expect 2 "$1" as_user ls "$snapshot"
    done
}
only_root_reads_wages "Permission denied"

say "the manual's command"
manual_example STANDBY "An old version from a volume" |
    sed "s|ssh vault \([^>]*\)/mnt/quorumfs|\1$V/mnt|; s|/mnt/quorumfs|$WORK/home/mnt|; s|daily-[^/]*|$name|" | bash -ex
grep -qx orders home/mnt/db/table.restored

say "they outlast the volume, but only for root"
for volume in /db /closed/{moved,inner}; do on home volume delete --recursive --yes --no-undo "$volume"; done
rmdir home/mnt/closed
copy home vault
refute test -e "$latest/db"
[ "$(ls "$first/db/.snapshots")" = "$name" ]
grep -qx orders "$first/db/.snapshots/$name/table"
expect 1 "Stale file handle" as_user cat "$first/db/.snapshots/$name/secret"
only_root_reads_wages "Stale file handle|Permission denied"

say "the listed path leads to them when no copy has the volume, and a new volume has its place"
on home volume create /db --exclusive
echo new >home/mnt/db/table
on home snapshot schedule --volume /db --daily 3
copy home vault
newest=$(readlink vault/mnt/latest)
for old in vault/mnt/*; do
    [[ $old == */latest || $old == */"$newest" ]] || on vault snapshot delete "${old##*/}"
done
listed=$(on vault snapshot list | sed -n 's|^\(/.deleted-volume-[0-9]*/db\): 1 snapshot.*|\1|p')
expect 0 "$name" on vault snapshot list --volume "$listed"
id=${listed//[^0-9]/}
expect 0 "$name" on vault snapshot list --volume "/../volume-$id"
table_of() { on vault backup -q "$@" - | tar -xO table; }
expect 0 '^orders$' table_of --snapshot "$name" --path "$listed"
expect 0 '^orders$' table_of --path "$listed/.snapshots/$name"
expect 0 '^new$' table_of --snapshot "$(ls "$latest/db/.snapshots")" --path /db
for wrong in "${listed%/db}" "$listed/missing" "${listed}2" "${listed/-volume-/-volume-0}" /.deleted-volume-1/db; do
    expect 1 "" on vault backup -q --snapshot "$name" --path "$wrong" wrong.tar
done
mkdir past
"$QFS" mount -o "snapshot=$name" --pidfile "$WORK/past.pid" "$V:$listed" past
grep -qx orders past/table
expect 1 "Permission denied" as_user cat past/table
expect 2 "Permission denied" as_user ls past
umount past

say "after a promotion, they can be cloned, and the clone is private"
on home standby demote
on vault standby promote
on vault backup -q --snapshot "$name" --path "$listed" former.tar
expect 0 "" on vault restore --replace --to /db former.tar
grep -qx orders vault/mnt/db/table
expect 4 "with --from" on vault volume clone "$listed" /restored
expect 0 "mode 700" on vault volume clone "$listed" /restored --from "$name"
grep -qx orders vault/mnt/restored/table
expect 1 "Permission denied" as_user cat vault/mnt/restored/secret
refute test -e vault/mnt/restored/.snapshots/"$name"/table
expect 0 '^false$' jq '.volumes[] | select(.path == "/restored").scheduled_snapshots' < <(on vault volume list --json)
on vault snapshot delete --all --volume "$listed"
refute grep -F "$listed" < <(on vault snapshot list)
