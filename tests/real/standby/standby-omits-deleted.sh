#!/usr/bin/env bash
# limit: 600
# After a switch, only the former source has the files of a volume with --no-standby. No command at the other site costs
# them, and the advice resumes the copying after that site has deleted the volume.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
cd "$WORK"
site home init --mount "$WORK/home.mnt"
on home volume create /films --no-standby
seq 9999 | tee film >home.mnt/films/film
token home | site vault init --standby --mount "$WORK/vault.mnt"
on home standby demote
on vault standby promote

say "the deletion needs --force"
expect 1 "former source may have files" on vault volume delete /films
on vault volume release /films --force
expect 1 "former source may have files" on vault volume delete /films --recursive --yes
on vault volume create /scratch --no-standby
on vault volume delete /scratch

say "a rollback names the cause"
until_ok 30 touch vault.mnt/films/new
copies=(vault.mnt/.snapshots/copy-*)
expect 1 "With --no-standby, its files are only at the site" on vault volume rollback /films "${copies[-1]##*/}"
rm vault.mnt/films/new

say "the standby stops, and its advice helps"
token vault | on home standby follow
on vault volume delete /films --force
echo text >vault.mnt/later
on vault snapshot create
expect 1 "promote --force.*backup --path.*volume delete PATH --recursive --force.*pair" on home standby sync --timeout 1m
on home standby promote --force
on home backup --path /films saved.tar
on home volume delete /films --recursive --force --yes
token vault | on home standby follow
copy vault home
expect 0 "equals its origin" on home standby verify
on vault restore --to /films saved.tar
cmp film vault.mnt/films/film
