#!/usr/bin/env bash
# limit: 300
# writeback: long
# A rollback respects locks, and doing what undelete and restore advise leads to the right result.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up >/dev/null
export QUORUMFS_CLUSTER=$D
S=$M/.snapshots
cd "$WORK"
snap() { q snapshot create "$1" >/dev/null; }
quorumfs() { q "$@"; }
advised() { sed -n "s/^  to $1 it: //p" <<<"$said" | grep .; }

say "advice on missing snapshots"
echo first >"$M/first"
expect 4 "quorumfs snapshot schedule" q undelete /first
eval "$(cut -d'`' -f2 <<<"$said")"
until_ok 60 compgen -G "$S/hourly-*"
q snapshot schedule --off
rm "$M/first"
expect 4 'ls .snapshots/\*' q undelete /frist
expect 0 first ls "$S"/*
expect 1 "quorumfs snapshot list" q undelete --from typo /first
q undelete --from "$(q snapshot list | grep -om1 'hourly-[^ ]*')" /first
grep -qx first "$M/first"

say "a lock in the tree stops a rollback, even on a file that has not changed"
mkdir "$M/db"
echo good | tee "$M"/db/{LOCK,data} >"$M/db-other"
snap db
exec 7<"$M/db-other" 8<"$M/db/LOCK"
flock 7
flock 8
expect 0 "changed 0 entries" q undelete --replace "$M/db"
echo bad >"$M/db/data"
expect 0 "warning: /db/LOCK .* locked" q undelete --replace --dry-run "$M/db"
snapshots=$(ls "$S")
expect 1 "/db/LOCK is locked by process [0-9]+ on the mount '.+'" q undelete --replace "$M/db"
grep -q "add --force" <<<"$said"
refute grep -q db-other <<<"$said"
grep -qx bad "$M/db/data"
[ "$(ls "$S")" = "$snapshots" ] || die "a refused rollback has taken a snapshot"
exec 8<"$M/db/data"
flock -s 8
expect 0 "warning: /db/data is locked" q undelete --replace --force "$M/db"
grep -qx good "$M/db/data"
exec 7<&- 8<&-

say "a lock that has been released is no obstacle"
flock "$M/db/data" true
eval "$(advised undo)"
grep -qx bad "$M/db/data"

say "after several attempts, the advice still completes and undoes the whole rollback"
q volume create /t/v
mkdir "$M/t/it's"
echo old | tee "$M"/t/v/{1..9} >"$M/t/file"
snap "the good"
rm "$M"/t/v/*
echo new | tee "$M/t/it's/work" "$M/t/v/work" >"$M/t/file"
cp -r "$M/t" before
fail_twice() {
    q volume set /t/v --files 4
    expect 1 "quota exceeded" q undelete --replace "$@"
    refute test -e "$M/t/v/work"
    expect 1 "earlier rollback did not finish" eval "$(advised complete)"
    q volume set /t/v --files 0
}
fail_twice --from "the good" "$M/t"
eval "$(advised undo)"
diff -r before "$M/t"
fail_twice "$S/the good/t/"*
expect 0 "made /t/v equal" eval "$(advised complete)"
diff -r "$S/the good/t" "$M/t"
eval "$(advised undo)"
diff -r before "$M/t"

say "no undo is advised once its snapshot is gone"
fail_twice --from "the good" /t
q snapshot delete "$(advised undo | grep -o 'replaced-[0-9-]*')"
expect 0 "has been deleted" eval "$(advised complete)"
refute advised undo
[ -z "$(getfattr -m undo "$M")" ] || die "a finished rollback has left its record"

say "advice on the choice of a snapshot"
rm "$M/t/file"
expect 0 "remove what did not exist before: /t/file" q undelete --replace /t/file
expect 4 "only states saved by --replace" q undelete --replace /t/v/work
q undelete --replace --from "${said##*--from }" /t/v/work
grep -qx new "$M/t/v/work"
expect 4 "undelete --list PATH" q undelete --from db /t/file
expect 0 "the good" q undelete --list /t/file
mkdir "$M/p"
touch "$M/p/a"
snap "has a"
mv "$M"/p/{a,b}
snap has-b
expect 0 "to add it, repeat without --replace and with --from" q undelete --replace /p
eval "q undelete --from ${said##*--from } /p"
ls "$M"/p/{a,b}

say "advice on a file that exists"
echo newer >"$M/t/file"
expect 1 "overwrites; name another path with --to" q undelete --to /db/data /t/file
expect 1 "use --replace, or name another path with --to" q undelete /t/file
q undelete --to /t/copy /t/file
q undelete --replace /t/file
[ "$(cat "$M"/t/{copy,file} | xargs)" = "old old" ] || die "the old version is not back"

say "advice on a directory that lacks nothing"
expect 1 "lacks nothing.*--from or --to" q undelete --from db /db
expect 1 "needs a path in an existing directory" q undelete --from db --to /new/db /db
mkdir "$M/new"
q undelete --from db --to /new/db /db
diff -r "$S/db/db" "$M/new/db"

say "advice on protected files and on many locks"
chattr +i "$M/db/data"
expect 1 "chattr -ia" q undelete --replace --from db /db
chattr -ia "$M/db/data"
(
    for n in {1..12}; do
        exec {fd}>"$M/db/lock$n"
        flock "$fd"
    done
    expect 1 "quorumfs locks. lists 2 more" q undelete --replace --from db /db
    [ "$(q locks | grep -c db/lock)" = 12 ] || die "not all locks are listed"
)
until_ok 30 q undelete --replace --from db /db
diff -r "$S/db/db" "$M/db"

say "an undelete that exceeds a quota leaves nothing, and succeeds with a higher one"
q volume create /small --files 4
expect 1 "quota exceeded.*quorumfs volume set" q undelete --from "the good" --to /small/v /t/v
[ -z "$(ls -A "$M/small")" ] || die "it has left $(ls -A "$M/small")"
q volume set /small --files 0
q undelete --from "the good" --to /small/v /t/v
diff -r "$S/the good/t/v" "$M/small/v"

say "advice on volumes"
q volume create /p/v
echo kept >"$M/p/v/f"
expect 1 "move it elsewhere" q undelete --replace /p
mv "$M/p/v" "$M/moved"
q undelete --replace /p
snap volume
rm "$M/moved/f"
q volume delete /moved
q undelete /moved
snap plain
q volume set /moved --files 1
expect 1 "quota exceeded" touch "$M/moved/"{g,h}
expect 0 /moved q volume list
grep -qx kept "$M/moved/f"

say "the advice of restore"
q backup -q --path /t --snapshot "the good" full.tar
q backup -q --path /t --snapshot plain --since "the good" more.tar
expect 1 "name a new one with --to" q restore -q full.tar
expect 1 "name its full backup" q restore -q --to /r more.tar
expect 1 "one full backup and then its increments" q restore -q --to /r full.tar full.tar
expect 1 "save it to a file" q restore -q --to /r full.tar <(cat more.tar)
expect 1 "empty '/r' in the cluster before you retry.*volume delete" q restore -q --to /r - < <(head -c 15000 full.tar)
rm -f "$M"/r/v/*
q volume delete /r/v
find "$M/r" -mindepth 1 -delete
q restore -q --to /r full.tar more.tar
diff -r "$S/plain/t" "$M/r"
q snapshot create last >/dev/null
q backup -q --path /t --snapshot last --since plain last.tar
expect 1 "an increment is missing" q restore -q --to /r2 full.tar last.tar
expect 1 "give the path from the root" q restore -q --to /t/../r2 full.tar
q restore -q --to /r2 full.tar more.tar last.tar
diff -r "$S/last/t" "$M/r2"

head -c 15000 full.tar >cut.tar
expect 1 "use another copy" q restore -q --to /r3 cut.tar
expect 2 "redirect it or name a file" script -qec "'$QFS' restore --to /r4 -" /dev/null
q restore -q --to /r4 - <full.tar
diff -r "$S/the good/t" "$M/r4"

say "a volume cannot be restored as the root"
q backup -q --path /t/v volume.tar
q up --dir empty --nodes 1 --no-mount >/dev/null
expect 1 "name a directory with --to" q restore -q -C "$WORK/empty" volume.tar
q restore -q -C "$WORK/empty" --to /again volume.tar
expect 0 /again q volume list -C "$WORK/empty"
expect 0 '^old$' q kv -C "$WORK/empty" get again/1
q down --dir empty >/dev/null

say "advice on the arguments"
ln -s "$M/db" "$M/link"
echo bad >"$M/db/data"
expect 2 "needs --replace" q undelete --force /db
expect 2 "needs --replace" q undelete --dry-run /db
expect 2 "name only one" q undelete --replace /db /db/data
expect 1 "give the path in a mount" q undelete --replace /link/data
q undelete --replace --force "$M/link/data"
grep -qx good "$M/db/data"

say "--list leads to the snapshots that were not compared"
mkdir "$M/many"
touch "$M/many/"{1..6}
for n in {1..5}; do
    snap "many$n"
    rm "$M/many/$n"
done
expect 0 "not all older snapshots .* see --list" q undelete /many
q undelete --from "$(q undelete --list /many | awk 'END { print $NF }')" /many
ls "$M/many/"{1..6}

# during COMMAND... runs the command while a rollback, which has saved the present state, waits for its full stdout.
during() {
    local before pid
    before=$(ls "$S")
    exec 9<>pipe
    dd if=/dev/zero of=pipe oflag=nonblock 2>/dev/null || true
    "$QFS" undelete --replace --from db /db >&9 &
    pid=$!
    until_ok 60 has_new_snapshot "$before"
    "$@"
    head -c 8192 <&9 >/dev/null
    wait $pid
}
has_new_snapshot() { [ "$(ls "$S")" != "$1" ]; }
spoil() { echo "$1" | dd of="$M/db/data" conv=fsync status=none; }
mkfifo pipe

say "a lock or a write during a rollback stops it"
spoil bad
exec 8<"$M/db/data"
expect 1 "just locked it.*quorumfs locks.*add --force" during flock 8
q locks | grep db/data
grep -qx bad "$M/db/data"
eval "$(advised complete) --force"
grep -qx good "$M/db/data"
exec 8<&-
spoil bad
expect 1 "stop the programs that write there" during spoil later
grep -qx later "$M/db/data"
eval "$(advised complete)"
grep -qx good "$M/db/data"

say "a rollback loses its snapshot"
spoil bad
expect 1 "choose one from .quorumfs snapshot list" during q snapshot delete db
refute advised complete
q undelete --replace --from "$(q snapshot list | grep -ow last)" /db
grep -qx good "$M/db/data"

say "a rollback that cannot record its progress can be undone"
spoil bad
chattr +a "$M"
expect 0 "keep the undo command of this run" q undelete --replace /db
chattr -a "$M"
eval "$(advised undo)"
grep -qx bad "$M/db/data"

say "a volume without snapshots comes back from a backup, and takes a job's output in a directory"
q volume create --no-snapshots /scratch
echo kept >"$M/scratch/f"
q backup -q --path /scratch scratch.tar
snap without
rm "$M/scratch/f"
expect 1 "restore it from a backup" q undelete --replace /scratch
q restore -q --to /scratch scratch.tar
grep -qx kept "$M/scratch/f"
job=(mr run --local --input "$M/first" --map cat --reducers 0 --replace)
expect 1 "as in --output" q "${job[@]}" --output "$M/scratch"
q "${job[@]}" --output "${said##*--output }"
cmp "$M/first" "$M"/scratch/result/part-*
cd /
down >/dev/null
