#!/usr/bin/env bash
# limit: 300
# writeback: long
# undelete and restore leave only whole files when they are stopped, undelete resolves paths like the shell, and
# --replace rolls back in place.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up >/dev/null
export QUORUMFS_CLUSTER=$D
S=$M/.snapshots
cd "$WORK"
describe() {
    listing "$1"
    (cd "$1" && find . | sort | xargs -d '\n' getfattr -h -d -m - && find . -printf '%p %U %G %m %T@\n' | sort)
}
same() { diff <(describe "$1") <(describe "$2") || die "$1 and $2 differ"; }
# only_whole ORIGINAL COPY checks that each file of the copy is in the original, with the same contents and attributes.
only_whole() {
    facts() { (cd "$1" && { find . -type f -printf '%p %m %U %T@\n' && find . -type f -exec cksum {} +; } | sort); }
    [ -z "$(comm -13 <(facts "$1") <(facts "$2"))" ] || die "$2 has a file that is not whole"
}
snap() { q snapshot create "$1" >/dev/null; }

say "an undelete that fails at a volume's limit is completed by the next"
q volume create /v
mkdir -p "$M"/v/t/{a,b/deep,c}
for dir in a b/deep c; do for i in {1..20}; do head -c 8k /dev/urandom >"$M/v/t/$dir/$i"; done; done
ln "$M/v/t/a/1" "$M/v/t/c/second"
ln -s a/1 "$M/v/t/link"
mkfifo "$M/v/t/b/fifo"
setfacl -m u:1234:rwx,d:u:77:rx "$M/v/t/b"
setfattr -n user.k -v v "$M/v/t/c" "$M/v/t/c/7"
snap whole
q backup -q --path /v/t t.tar
rm -r "$M/v/t"
for limit in "--files 2" "--files 30" "--files 0 --size 300K"; do
    # shellcheck disable=SC2086
    q volume set /v $limit
    expect 1 "quota exceeded" q undelete "$M/v/t"
    [ -z "$(ls -A "$M/v")" ] || die "the failure has left $(ls -A "$M/v")"
    snap "partial${limit##* }"
done
q volume set /v --size 0
expect 0 "from the snapshot 'whole'" q undelete "$M/v/t"
same "$S/whole/v/t" "$M/v/t"
expect 1 "lacks nothing" q undelete "$M/v/t"

say "a killed restore leaves only whole files"
mkfifo input
"$QFS" restore -q --to /r - <input &
restore=$!
exec 8>input
mkdir source
head -c 3M /dev/urandom | tee source/first >source/second
tar -C source -cf source.tar --format pax first second
head -c 5M source.tar >&8
until_ok 30 test -e "$M/r/first"
kill -9 $restore
exec 8>&-
[ "$(ls -A "$M/r")" = first ] || die "the killed restore has left $(ls -A "$M/r")"
cmp source/first "$M/r/first"
expect 1 "incomplete" q restore -q --to /r2 - < <(head -c 5M source.tar)
only_whole source "$M/r2"

say "an older snapshot has more"
mkdir -p "$M"/photos/{1,2}
touch "$M"/photos/{1,2}/{a,b}
snap before
rm -r "$M/photos/1"
snap during
snap later
rm -r "$M/photos"
expect 0 "'before' has 3 more entries in /photos.*--from before" q undelete "$M/photos"
expect 0 "3 entries$" q undelete --from before "$M/photos"

say "several paths"
rm "$M"/photos/{1,2}/a
expect 4 "no snapshot has /photos/never" q undelete "$M"/photos/{never,1/a}
expect 0 "restored /photos/2/a" q undelete "$M"/photos/{1,2}/a
expect 2 "single PATH" q undelete --to x a b

say "paths mean what they meant to rm"
mkdir -p "$M/app/v2/conf"
echo text >"$M/app/v2/conf/f"
echo beside >"$M/app/v2/g"
ln -s v2/conf "$M/app/current"
ln -s "$M/app/v2" "$M/app/absolute"
ln -s loop "$M/app/loop"
snap links
for path in "$M/app/current/f" /app/current/f c/mnt/app/absolute/conf/f "$S/links/app/v2/conf/f"; do
    rm "$M/app/v2/conf/f"
    expect 0 "restored /app/v2/conf/f " q undelete "$path"
done
rm "$M/app/v2/g" "$M/app/current"
expect 0 "restored /app/v2/g " q undelete "$M/app/current/../g"
expect 0 "restored /app/current " q undelete "$M/app/current"
expect 1 "form a loop" q undelete "$M/app/loop/f"
(cd "$M/app/v2/conf" && rm -r "$M/app/v2" && QUORUMFS_CLUSTER='' expect 0 "restored /app/v2 " q undelete ..)

say "paths in .snapshots"
q backup -q --path "$S/links/app/v2" - | tar -xO conf/f | grep -qx text
q backup -q --path .snapshots/links --since before - | tar -t | grep -qx app/v2/g
expect 1 "name one of them" q backup --path /.snapshots x.tar
expect 1 "no snapshot named 'typo'" q backup --path /.snapshots/typo x.tar
refused() { expect 1 "read-only directory of the snapshots" q "$@"; }
refused restore --to /.snapshots/x t.tar
refused undelete --to "$S" /photos
refused volume create .snapshots/v
refused kv put .snapshots/links/k v
refused kv append .snapshots v
refused kv cas .snapshots/k --absent v
refused kv txn <<<"then put .snapshots/k v"
test -d "$S/links"

say "a sub-directory mount finds its files after a rename above it"
mkdir sub
mount_at --pidfile "$WORK/sub.pid" --log "$WORK/sub.log" -o subdir=/app/v2 "$D" sub
snap unmoved
mv "$M/app" "$M/moved"
rm sub/g
expect 0 "restored /moved/v2/g " q undelete sub/g
q backup -q --path "$WORK/sub/.snapshots/unmoved/conf" - | tar -xO f | grep -qx text
umount sub

say "--replace"
snap good
T=$M/v/t
untouched=$(stat -c %i "$M/v" "$T/a/9")
echo changed >"$T/a/2"
cp -p "$T/a/3" saved
head -c 8k /dev/urandom >"$T/a/3"
touch -r saved "$T/a/3"
chmod 600 "$T/a/4"
ln -f "$T/a/5" "$T/a/6"
cp -p --remove-destination "$T/a/1" "$T/c/second"
rm -r "$T/b/deep" "$T/link" "$T/c/8"
mkdir -p "$T/link/new" "$T/c/8"
touch "$T/b/deep"
setfacl -b "$T/b"
setfattr -n user.other -v v "$T/c" "$T/c/7"
describe "$M/v" >bad
q undelete --replace --dry-run "$M/v" 2>/dev/null | grep -v '^A /v/t/b/deep/[0-9]' | diff - <(printf '%s\n' "M /v/t/a/"{2,3,4,6} \
    "M /v/t/"{b/,b/deep/,c/,c/7,c/8,c/second,link} "D /v/t/link/new/")
chattr +i "$T/a/2"
expect 1 "'/v/t/a/2' is immutable" q undelete --replace "$M/v"
chattr -i "$T/a/2"
q volume create /photos/volume
expect 1 "'/photos/volume' is a volume" q undelete --replace "$M/v" "$M/photos"
expect 2 "overlap" q undelete --replace "$M/v" "$T"
describe "$M/v" | diff - bad
[ -z "$(find "$S" -maxdepth 1 -name 'replaced-*')" ] || die "a dry or refused run has taken a snapshot"
saved=$(q undelete --replace "$M/v" | sed -n "1s/.*'\(.*\)'/\1/p")
same "$S/good/v" "$M/v"
[ "$(stat -c %i "$M/v" "$T/a/9")" = "$untouched" ] || die "the volume or an unchanged file has a new inode"
[ -z "$(q undelete --replace --dry-run "$M/v" 2>/dev/null)" ] || die "changes are left after --replace"
expect 0 "'good': changed 0 entries" q undelete --replace "$M/v"
q undelete --replace --from "$saved" "$M/v"
describe "$M/v" | diff - bad

say "--replace of one file, and in a volume that cannot hold both versions"
q undelete --replace "$T/a/2"
cmp "$S/good/v/t/a/2" "$T/a/2"
q volume set /v --files 10
expect 1 "quota exceeded" q undelete --replace "$M/v"
snap meanwhile
q volume set /v --files 0
expect 0 "made /v equal to the snapshot 'good'" q undelete --replace "$M/v"
same "$S/good/v" "$M/v"
q volume create /tight --size 1M
head -c 900k /dev/urandom >"$M/tight/f"
snap tight
head -c 900k /dev/urandom >"$M/tight/f"
q undelete --replace /tight
same "$S/tight/tight" "$M/tight"

say "the space of a deleted file and of a killed restore is available at once"
q volume set /tight --size 4M
rm "$M/tight/f"
"$QFS" restore -q --to /tight - <input &
restore=$!
exec 8>input
head -c 3M source.tar >&8
holds_data() { q volume list --json /tight | grep -q '"unlinked_bytes": [2-9][0-9]\{6\}'; }
until_ok 30 holds_data
kill -9 $restore
exec 8>&-
q volume set /tight --size 1M
q undelete --from tight /tight/f
cmp "$S/tight/tight/f" "$M/tight/f"

say "--replace brings a deleted volume back, and spares one that snapshots leave out"
q volume create /site/data
q volume create /site/cache --no-snapshots
echo data | tee "$M/site/data/f" >"$M/site/cache/f"
snap site
rm "$M/site/data/f"
q volume delete /site/data
expect 0 "'/site/cache' stays as it is" q undelete --replace /site
expect 1 "snapshots leave out" q undelete --replace /site/cache
cmp "$M"/site/{data,cache}/f
expect 0 "the volume 'cache' is empty in this backup" q backup -q --path /site --snapshot site x.tar
q backup -q --path /site - | q restore -q --to /copy -
cmp "$M"/{site,copy}/cache/f
[ "$(q volume list | grep -E '/(site|copy)/' | cut -d/ -f2- | xargs)" = \
    "copy/cache (no snapshots) copy/data site/cache (no snapshots) site/data" ] || die "the volumes are wrong: $(q volume list)"

say "--replace refuses a path inside a volume that snapshots leave out"
mkdir "$M/scratch"
echo old >"$M/scratch/f"
snap plain
rm "$M/scratch/f"
q volume create /scratch --no-snapshots
echo only >"$M/scratch/f"
expect 1 "'/scratch/f' is in a volume that snapshots leave out" q undelete --replace --dry-run /scratch/f
expect 1 "'/scratch/f' is in a volume that snapshots leave out" q undelete --replace /scratch/f
grep -qx only "$M/scratch/f"
q undelete --to /scratch/g /scratch/f
grep -qx old "$M/scratch/g"
cd /
down >/dev/null
