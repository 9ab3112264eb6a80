#!/usr/bin/env bash
# limit: 600
# Films that outgrow a standby leave it by the advice of `status`, and the first site keeps them through a switch and back.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
cd "$WORK"
mount --mkdir -t tmpfs -o size=230M,mode=700 none small
site home init --mount "$WORK/home.mnt"
mkdir -p home.mnt/{films,docs} films
film() { head -c 20M /dev/urandom >"films/$1" && dd if="films/$1" of="home.mnt/films/$1" bs=1M status=none; }
film 1
echo letter >home.mnt/docs/letter
token home | site vault init --standby --data "$WORK/small/data" --mount "$WORK/vault.mnt"
copy home vault
on vault snapshot create older

say "a full standby advises the option, and then resumes by itself"
for n in $(seq 2 10); do film "$n"; done
echo thesis >home.mnt/docs/thesis
on home snapshot create
expect 1 "is full.*--no-standby" on vault standby sync --timeout 2m
C=$SITES/home
advises standby-stopped "volume create PATH --no-standby"
expect 0 "files for standbys: 200.0M before, and .*K after" on home volume create /films --no-standby --dry-run
on home volume create /films --no-standby
on home snapshot create
until_ok 120 on vault standby sync
diff -r home.mnt/docs vault.mnt/latest/docs
expect 2 "No data available" ls vault.mnt/latest/films
cmp films/1 vault.mnt/older/films/1
expect 0 "equals its origin" on vault standby verify
for name in home vault; do shows "the volume /films is not copied" on $name status || die "$name does not name the volume"; done
on vault snapshot create newer
expect 7 "with --no-standby, back up the site that has written" on vault backup --snapshot newer vault.tar
on home backup - | tar -xO films/10 | cmp films/10

say "a switch leaves the volume unfinished, and the first site keeps its files"
expect 0 "/films has --no-standby" on home standby demote
on vault standby promote
expect 0 '"unfinished": true' on vault volume list --json
on vault volume release /films --force
until_ok 30 touch vault.mnt/docs/note
token vault | on home standby follow
on vault standby demote
on home standby promote
until_ok 30 test -e home.mnt/docs/note
diff -r films home.mnt/films

say "--standby sends the files again"
rm {home.mnt/,}films/{3..10}
token home | on vault standby follow
on home volume set /films --standby
copy home vault
diff -r films vault.mnt/latest/films
expect 0 "equals its origin" on vault standby verify
