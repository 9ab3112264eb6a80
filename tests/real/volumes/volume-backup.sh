#!/usr/bin/env bash
# limit: 240
# tier: gate
# A restore recreates volumes and their limits, also from increments. Where it cannot, it refuses before any change.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
up >/dev/null
export QUORUMFS_CLUSTER=$D
cd "$WORK"
# Prints the path below DIR and the limits of each volume there.
volumes() {
    q volume list "$1" --json | python3 -c 'import json, sys
for v in json.load(sys.stdin)["volumes"]: print("." + v["path"][len(sys.argv[1]):], v["max_bytes"], v["max_files"])' "$1" | xargs
}
has_volumes() { [ "$(volumes "$1")" = "$2" ] || die "the volumes in $1 are '$(volumes "$1")', not '$2'"; }
silent() { q "$@" 2>err || die "$(cat err)"; [ ! -s err ] || die "$*: $(cat err)"; }
same() { diff <(listing "$1") <(listing "$2") || die "$1 and $2 differ"; }

for name in web gone moved plain; do q volume create /t/$name --size 1M; done
mkdir "$M/t/later"
for name in web gone moved plain later; do mkdir "$M/t/$name/dir" && echo $name >"$M/t/$name/dir/file"; done
q volume set /t/web --files 1
FIRST="./gone 1048576 None ./moved 1048576 None ./plain 1048576 None ./web 1048576 1"

say "a full backup, with a volume that is over its limit"
q snapshot create s1 >/dev/null
q backup -q --path /t --snapshot s1 b1.tar
silent restore -q --to /r1 b1.tar
has_volumes /r1 "$FIRST"
same "$M/t" "$M/r1"
[ -z "$(getfattr -R -d -m - "$M/r1")" ] || die "the record became an attribute"

say "the backup of one volume"
q backup -q --path /t/web web.tar
silent restore -q --to /one/web web.tar
has_volumes /one "./web 1048576 1"
q volume create /larger --size 2M
silent restore -q --to /larger web.tar
has_volumes /larger ". 2097152 1"

say "an increment removes, renames, converts and resizes volumes"
rm -r "$M"/t/{gone,plain,later}/dir
for name in gone plain; do q volume delete /t/$name; done
q volume create /t/later --files 7
mkdir -p "$M"/t/{plain,later}/dir
echo new | tee "$M"/t/{plain,later}/dir/file >/dev/null
mv "$M/t/moved" "$M/t/renamed"
q volume set /t/web --size 3M --files 0
q snapshot create s2 >/dev/null
q backup -q --path /t --snapshot s2 --since s1 b2.tar
silent restore -q --to /r2 b1.tar b2.tar
has_volumes /r2 "./later None 7 ./renamed 1048576 None ./web 3145728 None"
same "$M/t" "$M/r2"

say "a snapshot has the last limits of a deleted volume"
q backup -q --path /t/gone --snapshot s1 gone.tar
silent restore -q --to /back gone.tar
has_volumes /back ". 1048576 None"
q undelete --from s1 /t/gone
[ "$(cat "$M/t/gone/dir/file")" = gone ] || die "undelete did not restore the volume's files"
rm -r "$M"/t/gone/*
q volume delete /t/gone

say "volumes do not nest"
q volume create /outer
expect 1 "'/outer/gone' .*do not nest.*add --files-only" q restore -q --to /outer b1.tar b2.tar
[ -z "$(ls -A "$M/outer")" ] || die "the refused restore has created files"
silent restore -q --files-only --to /outer b1.tar b2.tar
same "$M/t" "$M/outer"

say "an empty volume that cannot get an option is in the way"
q volume create /cache --no-snapshots
q backup -q --path /cache cache.tar
q volume create /other
expect 1 'cannot get --no-snapshots; remove it with .quorumfs volume delete' q restore -q --to /other - < <(cat cache.tar)
q volume delete /other
silent restore -q --to /other cache.tar
expect 0 '"snapshots": false' q volume list /other --json

say "tar gets the files"
[ "$(tar -xOf b1.tar web/dir/file 2>&1)" = web ] || die "tar complains or does not extract the file"
down >/dev/null
