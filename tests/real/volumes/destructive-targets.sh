#!/usr/bin/env bash
# limit: 300
# tier: gate
# A command that deletes or replaces something acts on one clear target, from any working directory, and a deletion
# says whether it can be undone. The ordinary commands that resemble a refused one still work.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
q snapshot schedule --off
from() { (cd "$1" && q "${@:2}"); }
mkdir -p files outside sub "$M/staging" "$M/other"
mkdir "$M/staging/app"
ln -s staging/app "$M/current"
ln -s current "$M/chain"
echo saved >files/table
tar -C files -cf saved.tar .
mount_at --pidfile "$WORK/sub.pid" "$C:/staging" sub

# A volume is intact if it has its present file and the snapshot `old`. Each command under test ends one of the two.
is_intact() { [ -e "$M$1/.snapshots/old" ] && grep -qx present "$M$1/table"; }
prepare() {
    is_intact "$1" && return
    [ -d "$M$1" ] || q volume create --absolute "$1"
    [ -e "$M$1/.snapshots/old" ] || { echo saved >"$M$1/table" && q snapshot create old --volume "$M$1" >/dev/null; }
    echo present >"$M$1/table"
}
delete() { from "$1" volume delete --recursive --yes --no-undo "${@:2}"; }
replace() { from "$1" restore -q --replace "$WORK/saved.tar" --to "${@:2}"; }
roll_back() { from "$1" volume rollback "$2" old "${@:3}"; }
forget() { from "$1" snapshot delete old --volume "${@:2}"; }
# acts_on VOLUME|nothing PATTERN COMMAND... requires that only this volume has changed.
acts_on() {
    local volume
    for volume in /db /staging/db; do prepare $volume; done
    expect "$([ "$1" = nothing ] && echo 2 || echo 0)" "${@:2}"
    for volume in /db /staging/db; do
        if [ $volume = "$1" ]; then refute is_intact $volume; else is_intact $volume || die "'${*:3}' has changed $volume"; fi
    done
}

for command in delete replace roll_back forget; do
    say "$command, from six directories"
    while read -r directory name target pattern; do
        acts_on "$target" "$pattern" $command "$directory" "$name" </dev/null
    done <<END
outside    db              /db
outside    staging/db      /staging/db
outside    ./db            nothing     is in no mount
outside    ../db           nothing     is in no mount
outside    /db             /db
outside    $M/staging/db   /staging/db
outside    $M/current/../db /staging/db
$M         ./current/../db /staging/db
$M         ./chain/../db   /staging/db
$M         current/../db   /staging/db
$M         db              /db
$M         ./db            /db
$M         /staging/db     /staging/db
$M/staging db              nothing     could mean /db or /staging/db .*write /db or \./db
$M/staging db/             nothing     could mean
$M/staging ./db            /staging/db
$M/staging ../db           /db
$M/staging /db             /db
$M/other   db              nothing     could mean /db or /other/db
$M/other   ../staging/db   /staging/db
$M/other   $M/db           /db
sub        db              /staging/db
sub        ./db            /staging/db
sub        $M/db           /db
$M/db      db              nothing     could mean
$M/db      /staging/db     /staging/db
END
done

say "a name that only the working directory has, and a mount that has the name of another volume"
prepare /staging/only
forget "$M/staging" only
refute is_intact /staging/only
mkdir db
prepare /staging/db
mount_at --pidfile "$WORK/db.pid" "$C:/staging/db" db
prepare "$WORK/db"
for command in delete replace roll_back forget; do
    for name in db "$WORK/db"; do acts_on nothing 'or /staging/db in the cluster; go to' $command . "$name"; done
done
is_intact "$WORK/db"
acts_on /staging/db '' roll_back db .
umount db

say "other commands refuse a name only if both of its meanings exist"
for words in 'backup x.tar --path' 'snapshot create new --volume' 'volume set --size 1G'; do
    read -ra words <<<"$words"
    acts_on nothing 'could mean' from "$M/staging" "${words[@]}" db
    acts_on nothing 'is in no mount' from outside "${words[@]}" ./db
done
echo staged >"$M/staging/db/table"
saves() { [ "$(from "$2" backup -q --path "$3" - 2>&1 | tar -xO table)" = "$1" ] || die "'$3' in $2 does not save '$1'"; }
for place in "outside db" "$M db" "$M/other db" "$M/db db" "$M/db ." "$M/staging /db" "$M/staging ../db"; do
    saves present "${place% *}" "${place##* }"
done
for place in "$M/staging ./db" "$M/other staging/db" "sub db"; do saves staged "${place% *}" "${place##* }"; done

say "an option that names a target takes one value"
elsewhere=unix:$WORK/nobody.sock
acts_on nothing "--to takes one value, but got '/db' and '/staging/db'" replace . /db --to /staging/db
acts_on nothing '--volume takes one value' forget . /db --volume /staging/db
for command in delete replace roll_back forget; do
    acts_on nothing '--cluster takes one value' $command . /db -C "$elsewhere" -C "$C"
    acts_on nothing '--dir takes one value' $command . /db -C "$elsewhere" --dir "$C"
done
for words in 'snapshot create x --volume' 'snapshot schedule --daily 1 --volume' 'snapshot diff old --path' \
    'backup x.tar --path' 'backup x.tar --snapshot' 'undelete /db --from' 'volume clone /db /x --from' \
    'token create --volume' 'cert revoke --name' 'cert revoke --machine' 'status --clear' 'down --dir' 'leave --dir' \
    'service move x --to' 'mr run --output' 'node --data' 'kv list --to'; do
    read -ra words <<<"$words"
    expect 2 'takes one value' q "${words[@]}" "$WORK/a" "${words[-1]}" "$WORK/b"
done

say "the same value, and every other option, may be repeated"
twice=(-C "$C" --cluster "$C" --dir "$C" --timeout 1m --timeout 2m)
acts_on /db '' delete . /db "${twice[@]}" --recursive --yes --no-undo --force --force --absolute --absolute
acts_on /db '' replace . /db "${twice[@]}" --to /db --replace -q --force --force --no-undo --no-undo
acts_on /db '' roll_back . /db "${twice[@]}" --force --force --no-undo --no-undo --no-verify --no-verify --absolute --absolute
acts_on /db '' from . snapshot delete "${twice[@]}" --volume /db --volume=/db --all --all
prepare /db
roll_back . /db --dry-run --dry-run
forget . /db --dry-run --dry-run --json --json
q volume set /db --size 1G --size 2G
expect 0 '"max_bytes": 2147483648' q volume list /db --json --json
is_intact /db

say "--yes deletes nothing that no snapshot of the cluster could bring back"
refuses() {
    expect 1 'cannot be undone' q volume delete --recursive --yes "$1"
    grep -q 'nothing was deleted.*quorumfs snapshot create.*--no-undo' <<<"$said"
    [ -d "$M$1" ] || die "$1 is gone"
}
deletes() { expect 0 "$2" q volume delete --recursive --yes "$1" "${@:3}" && refute test -e "$M$1"; }
q volume create /late
q volume create /base --no-scheduled-snapshots
q volume create /cache --no-snapshots
q volume create /empty
q volume create /past
for volume in /{plain,moved,changed,asked}; do prepare "$volume"; done
echo rows | tee "$M/base/table" >"$M/cache/table"
refuses /plain
q snapshot schedule --daily 1
until_ok 20 sh -c "ls $M/.snapshots | grep daily"
prepare /late
prepare /past
rm "$M/past/table"
q volume clone /plain /clone
for volume in /base /late /clone; do refuses $volume; done
expect 1 "only the volume's own snapshots.*add --no-undo" q volume delete --recursive --yes /past
deletes /past 'cannot be undone' --no-undo
expect 1 'add --no-undo.*add --yes' q volume delete --recursive /base </dev/null
expect 2 'needs --recursive' q volume delete --no-undo /base
mv "$M/moved" "$M/renamed"
echo more >"$M/changed/table"
for volume in /plain /changed; do deletes $volume "stay in the snapshot 'daily.* at $volume,"; done
deletes /renamed "stay in the snapshot 'daily.* at /moved,"
way_back=$(cut -d"'" -f2 -s <<<"$said")
deletes /cache 'cannot be undone'
deletes /empty deleting
deletes /clone 'cannot be undone' --no-undo
deletes /asked 'stay in the snapshot' --no-undo
expect 0 'cannot be undone' script -qec "$QFS volume delete /late --recursive" /dev/null <<<y
refute test -e "$M/late"
q snapshot create manual
deletes /base "stay in the snapshot 'manual'"
q volume rollback /base manual
grep -x rows "$M/base/table"
q volume rollback /moved "$way_back"
grep -x present "$M/moved/table"

say "a snapshot that has only the directories of a volume is no way back"
for volume in /fresh /hollow; do
    q volume create $volume --no-scheduled-snapshots
    mkdir -p "$M$volume"/data/{a,b}/wal "$M$volume/"{1..80}-"$(printf %0200d 0)"
done
q snapshot create set-up
echo rows >"$M/fresh/data/a/wal/table"
refuses /fresh
q snapshot create filled
deletes /fresh "stay in the snapshot 'filled'"
deletes /hollow deleting
