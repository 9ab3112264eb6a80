#!/usr/bin/env bash
# limit: 600
# release: 0.14.0
# A source and its standby are upgraded from the previous release in either order, whether the standby follows or the
# source pushes. Copies arrive at each step, without a new token or a comparison. Each standby keeps the history of a
# volume, and its parity.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
old=$("$TOP/tests/real/old/build.sh" 0.14.0) new=$QFS
declare -A program=([home]=$old [early]=$old [late]=$old [late2]=$old [pushed]=$old)
on() { QFS=${program[$1]} as_host "$@" --dir "$SITES/$1"; }
all_arrive() {
    local name
    head -c 300K /dev/urandom | tee home/mnt/{db,films}/file >home/mnt/file
    on home snapshot create
    on home standby sync --timeout 2m
    for name in early late pushed; do
        until_ok 30 cmp home/mnt/file $name/mnt/latest/file
        for volume in db films; do cmp home/mnt/file $name/mnt/latest/$volume/file; done
        expect 0 daily- on $name snapshot list --volume /db
        cmp home/mnt/db/first $name/mnt/latest/db/.snapshots/daily-*/first
        expect 0 '^parity: on for volumes' on $name parity
    done
    C=$SITES/late agree
}
has_switched() { on "$1" status --json | grep '"format_level": "0.15.0"'; }

for name in home pushed; do site $name init; done
on home volume create /films --parity
on home volume create /db --no-scheduled-snapshots
on home snapshot schedule --volume /db --daily 1
echo first >home/mnt/db/first
for name in early late; do site $name init --standby "$(token home)"; done
site late2 join "$(on late token create)"
on home standby push "$(on pushed standby demote --force)"
all_arrive
for name in early late home late2 pushed; do
    say "$name is upgraded"
    on $name down
    program[$name]=$new
    on $name up
    [ $name = late ] || until_ok 30 has_switched $name
    all_arrive
done
never_compared

say "a standby of the previous release that comes after --no-standby is told to upgrade"
on home volume set /films --no-standby
on home snapshot create
program[newest]=$old
site newest init --standby "$(token home)"
names_the_cause() { { on home status || true; } | grep 'newest has stopped copying: it runs an earlier release'; }
until_ok 60 names_the_cause
on newest down
program[newest]=$new
on newest up
until_ok 60 cmp home/mnt/file newest/mnt/latest/file
