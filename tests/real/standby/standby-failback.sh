#!/usr/bin/env bash
# limit: 600
# tier: long
# The mounts of a former primary outlive its failback, whichever snapshots have been deleted meanwhile.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
echo one >home/mnt/file
site vault init --standby "$(token home)"

delete_snapshots() {
    local name
    for name in $(on "$1" snapshot list | awk '/UTC/ { print $1 }'); do on "$1" snapshot delete "$name"; done
}
# lose_file SOURCE STANDBY promotes the standby, which has a file that the source has deleted.
lose_file() {
    echo precious >"$1/mnt/from-$1"
    copy "$@"
    rm "$1/mnt/from-$1"
    on "$2" standby promote --force
}
# fail_back OLD NEW
fail_back() {
    on "$1" standby follow "$(token "$2")"
    copy "$2" "$1"
    same_trees "$2/mnt" "$1/mnt/latest"
}

say "the old source has removed the standby, and the new one has another"
lose_file home vault
on home standby remove vault
delete_snapshots home
site office init --standby "$(token vault)"
copy vault office
fail_back home vault

say "the work has moved on to a third cluster, which never had the old source's snapshot"
on office down
lose_file vault home
on home snapshot create
on vault down
on office up
fail_back office home
on home standby demote
on office standby promote
on vault up
fail_back vault office

say "two standbys are promoted with the same final copy"
fail_back home office
on office standby demote
on office standby sync
on home standby promote
on vault standby promote --force
for name in home vault; do echo $name >$name/mnt/new-$name; done
[ "$(stat -c %i home/mnt/new-home)" != "$(stat -c %i vault/mnt/new-vault)" ] || die "one number names two files"
fail_back vault home

say "a mount does end if its cluster went back in time, and has given a number to a second file"
on office down
on home down
cp -a home/n1 older
on home up
echo copied >home/mnt/copied
copy home vault
on home down
on vault standby promote --force
rm -r home/n1
mv older home/n1
on home up
echo other >home/mnt/other
[ "$(stat -c %i home/mnt/other)" = "$(stat -c %i vault/mnt/copied)" ] || die "the number was not used again"
on home standby follow "$(token vault)"
copy vault home
until_ok 60 shows "not connected|connection abort" ls home/mnt/latest/
