#!/usr/bin/env bash
# limit: 200
# release: 0.13.0
# The mounts of the previous release do not know the new rules. After the format switch, they neither lose a change nor
# show other files because of one, and `mount --upgrade` completes the rules.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.13.0)
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
ln -s "$OLD" quorumfs
# mount_old NAME OPTIONS PATH
mount_old() {
    mkdir -p "$1"
    "$WORK/quorumfs" mount -o "$2" --pidfile "$1.pid" --log "$1.log" "$C:$3" "$1"
}
# These changes get the mount the leases with which it completes the next ones by itself.
lease() {
    for _ in 1 2 3; do
        mkdir "$1/leased" "$2/leased"
        rmdir "$1/leased" "$2/leased"
        sync old
    done
}
mount_old old writeback /

say "a program that runs elsewhere is not overwritten"
cp /bin/sleep old/program
sync old
"$M/program" infinity &
until_ok 10 test /proc/$!/exe -ef "$M/program"
expect 1 'Text file busy' cp /bin/true old/program
kill $!

say "an omitted volume does not look empty"
q volume create /big --no-scheduled-snapshots
echo data >old/big/file
q snapshot schedule --daily 1
until_ok 30 sh -c 'ls -d old/.snapshots/daily-*'
expect 2 'No data available' ls old/.snapshots/daily-*/big

say "a mounted snapshot stays the same when its name becomes ambiguous"
q snapshot create both --volume /big
mount_old past snapshot=both /big
echo later >old/big/file
"$OLD" snapshot create both
expect 0 '^data$' cat past/file
expect 3 'not unique' mount_old refused snapshot=both /big

say "the rename of a directory above a held volume is either refused or complete"
q volume create /site/apps/db
own service /site/apps/db
lease old/site old/site/apps
name=apps
if mv old/site/apps old/site/moved; then name=moved; fi
echo kept >old/site/$name/note
echo row >service/table
sync old service
expect 0 '^kept row$' xargs -a <(cat "$M/site/$name/note" "$M/site/$name/db/table")
refute test -e "$M/lost+found"

say "the mounts are upgraded"
ln -sf "$QFS" quorumfs
for point in old past; do q mount --upgrade $point; done
lease old/site old/site/$name
expect 1 'busy' mv old/site/$name old/site/again
expect 0 '^data$' cat past/file
umount old past service
down
