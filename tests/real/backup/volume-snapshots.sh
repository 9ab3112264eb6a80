#!/usr/bin/env bash
# limit: 120
# A volume's snapshot has what was written before it, keeps nothing else, and works with the commands for snapshots.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
up >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$D
S=$WORK/srv
mkdir -p "$S"
retained() { q snapshot list --json | sed -n 's/.*"retained_bytes": *\([0-9]*\).*/\1/p'; }

say "a snapshot has the changes of a write-back mount, and nothing outside its volume"
q volume create /apps/db --no-scheduled-snapshots
q volume create /films
q mount --pidfile "$WORK/s.pid" --log "$WORK/s.log" -o subdir=/apps/db,exclusive,writeback "$D" "$S"
head -c 4M /dev/urandom >"$M/films/old"
head -c 4M /dev/urandom >"$M/plain"
mkdir "$S/dir"
echo orders >"$S/dir/table"
expect 0 '^before$' q snapshot create before --volume /apps/db
echo broken >"$S/dir/table"
rm "$M/films/old" "$M/plain"
expect 0 '^orders$' cat "$S/.snapshots/before/dir/table"
expect 0 '^orders$' q kv get apps/db/.snapshots/before/dir/table
expect 0 '^orders$' cat "$M/apps/db/.snapshots/before/dir/table"
expect 0 '^orders$' q kv get "$M/apps/db/.snapshots/before/dir/table"
for absent in .snapshots/before apps/.snapshots films/.snapshots apps/db/dir/.snapshots; do refute test -e "$M/$absent"; done
(($(retained) < 4096)) || die "the snapshot retains $(retained) bytes"

say "lists, differences and backups"
expect 0 '^before .* 2 ' q snapshot list --volume "$S"
expect 0 '^/apps/db: 1 snapshot, schedule: none' q snapshot list
q snapshot list --json | python3 -c 'import json, sys; l = json.load(sys.stdin); assert l["volumes"][0]["count"] == 1 and not l["snapshots"]'
q snapshot list --json --volume /apps/db | python3 -c 'import json, sys; assert json.load(sys.stdin)["snapshots"][0]["name"] == "before"'
expect 0 '^M dir/table$' q snapshot diff before --volume /apps/db
expect 0 '^M table$' q snapshot diff before --path /apps/db/dir
q backup -q --snapshot before --path /apps/db - | tar -xO dir/table | grep -qx orders
q backup -q --path "$M/apps/db/.snapshots/before/dir" - | tar -xO table | grep -qx orders
show() { q mount --pidfile "$WORK/b.pid" --log "$WORK/b.log" -o "$1" "$D" "$WORK/b"; }
mkdir b
for options in snapshot=before snapshot=before,nowait; do
    show "$options,subdir=/apps/db/dir"
    expect 0 '^orders$' cat b/table
    umount b
done
expect 1 "no snapshot named 'before'" show snapshot=before,subdir=/apps
expect 1 "no snapshot named 'before'" q backup -q --snapshot before whole.tar
expect 1 "no snapshot named 'before'" q backup -q --snapshot before --path /apps whole.tar

say "a mount of the volume shows its own snapshots and the cluster's, and they follow the volume"
expect 0 '^orders$' cat "$S/.snapshots/before/dir/table"
q undelete "$M/apps/db/.snapshots/before/dir/table" --to /of-volume
expect 0 '^orders$' cat "$M/of-volume"
expect 0 '^before$' ls "$S/.snapshots"
q snapshot create whole >/dev/null
expect 0 '^broken$' cat "$S/.snapshots/whole/dir/table"
[ "$(ls "$M/apps/db/.snapshots")" = before ] || die "a snapshot of the cluster has a second path"
q snapshot delete whole
mkdir -p "$M/new/place"
expect 1 'busy' mv "$M/apps/db" "$M/new/place/db"
umount "$S"
q mount --pidfile "$WORK/s.pid" --log "$WORK/s.log" -o subdir=/apps/db,writeback "$D" "$S"
mv "$M/apps/db" "$M/new/place/db"
rmdir "$M/apps"
q backup -q --snapshot before --path /new/place/db - | tar -xO dir/table | grep -qx orders
mv "$M/new/place/db" "$M/db"

say "a user can read it only while the present permissions allow that"
chmod a+rx "$WORK/.." "$WORK" "$D"
as_user() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
expect 0 '^orders$' as_user cat "$M/db/.snapshots/before/dir/table"
chmod 700 "$S/dir"
expect 1 'Permission denied' as_user cat "$M/db/.snapshots/before/dir/table"

say "a user's undelete through a mount of the whole cluster takes the newest snapshot of either kind"
q volume create /home
install -d -o 1234 -g 1234 "$M/home/ann"
install "$QFS" program
save() { as_user tee "$M/home/ann/letter" <<<"$1" && q snapshot create "${@:2}"; }
# undeletes TEXT ARGUMENT... requires that the deleted letter returns with that text.
undeletes() {
    rm "$M/home/ann/letter"
    as_user env -u QUORUMFS_CLUSTER ./program undelete "${@:2}"
    expect 0 "^$1\$" cat "$M/home/ann/letter"
}
save first early
save second same --volume /home
undeletes second "$M/home/ann/letter"
undeletes second "$M/home/ann/letter" --from same
undeletes second "$M/home/.snapshots/same/ann/letter"
undeletes first "$M/.snapshots/early/home/ann/letter"
save third later
undeletes third "$M/home/ann/letter"
save fourth last --volume /home
undeletes fourth "$M/home/ann"

say "bad input"
q volume create /cache --no-snapshots
expect 1 'exists already' q snapshot create before --volume /db
expect 1 'is not a volume' q snapshot create x --volume /db/dir
expect 1 'is not a volume' q snapshot create x --volume /none
expect 1 'is not a volume' q snapshot create x --volume /
expect 1 'has --no-snapshots' q snapshot create x --volume /cache
expect 1 'has --no-snapshots' q snapshot schedule --daily 1 --volume /cache
expect 1 'can have 256' q snapshot schedule --daily 256 --volume /db
expect 1 "no snapshot named 'typo'" q snapshot delete before typo --volume /db
expect 2 'needs --volume' q snapshot delete --all
expect 2 'never deleted for space' q snapshot schedule --when-full delete --volume /db

say "the schedule"
expect 0 '^schedule: --every 1s --keep 2$' q snapshot schedule --every 1s --keep 2 --volume /db
scheduled() { q snapshot list --volume /db | awk '/^every-/ { print $1 }'; }
has_two() { [ "$(scheduled | wc -l)" = 2 ]; }
until_ok 20 has_two
oldest=$(scheduled | head -1)
has_rotated() { has_two && [ "$(scheduled | head -1)" != "$oldest" ]; }
until_ok 20 has_rotated
q snapshot schedule --off --volume /db >/dev/null
expect 0 '^broken$' cat "$S/.snapshots/$(scheduled | tail -1)/dir/table"
expect 0 '^schedule: none$' q snapshot schedule

say "backups and exports carry the schedule"
q snapshot schedule --daily 7 --every 2h --keep 3 --volume /films >/dev/null
q backup -q --path /films films.tar
q restore -q --to /restored films.tar
expect 0 '^schedule: --daily 7 --every 7200s --keep 3$' q snapshot schedule --volume /restored
q volume export >volumes.json
q snapshot schedule --off --volume /films >/dev/null
q volume import --no-limits <volumes.json
expect 0 '^schedule: none$' q snapshot schedule --volume /films
sed 's/"daily": 7/"daily": 254/' volumes.json >bad.json
expect 1 'is invalid; nothing has been changed' q volume import <bad.json
q volume import <volumes.json
expect 0 '^schedule: --daily 7 --every 7200s --keep 3$' q snapshot schedule --volume /films

say "deleting the volume"
rm -r "$S/dir"
umount "$S"
expect 1 'snapshot delete --all --volume' q volume delete /db
expect 0 '^orders$' q kv get db/.snapshots/before/dir/table
q snapshot delete --all --volume /db
q volume delete /db
down >/dev/null

say "an export from a stopped node"
exported() { q backup -q --from-survivor "$D/n1" --from-survivor "$D/n2" "$@" - | tar -xO ann/letter; }
expect 0 '^second$' exported --snapshot same --path /home
expect 0 '^first$' exported --path /.snapshots/early/home
