#!/usr/bin/env bash
# limit: 300
# tier: gate
# `restore --replace` returns a volume to a backup, and `volume delete --recursive` removes it. Neither loses what its
# user has not given up.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
quorumfs() { q "$@"; }
# run_advice WORDS runs the command that follows them in $said.
run_advice() { eval "$(sed -n "s/.*$1[: ]*\`\?\(quorumfs [^\`]*\).*/\1/p" <<<"$said" | grep .)"; }
has_state() { listing "$M/db" | diff "$1" -; }
snapshots() { q snapshot list --volume /db --json | jq '.snapshots | length'; }
replace() { q restore --replace --to /db "$@"; }

q volume create /db --size 7M
mkdir "$M/db/tables"
head -c 4M /dev/urandom >"$M/db/tables/large"
echo monday | tee "$M/db/gone" >"$M/db/version"
q snapshot create mon --volume /db
q backup -q --snapshot mon --path /db full.tar
listing "$M/db" >monday
rm "$M/db/gone"
echo tuesday >"$M/db/version"
q snapshot create tue --volume /db
q backup -q --snapshot tue --since mon --path /db tue.tar
listing "$M/db" >tuesday
echo today | tee "$M/db/version" >"$M/db/surplus"
chattr +i "$M/db/surplus"
setfattr -n user.today -v 1 "$M/db"
listing "$M/db" >today
q volume set /db --size 6M --exclusive
q volume export >settings
id=$(stat -c %i "$M/db")

say "refusals change nothing"
head -c 3M full.tar >cut.tar
mkdir "$M/plain"
expect 1 'is not a volume' q restore --replace --to /plain full.tar
expect 2 'needs --to' q restore --replace full.tar
expect 1 '' replace cut.tar
expect 1 '' replace - < <(true)
expect 1 'is an increment' replace tue.tar
expect 1 'needs a regular file' replace --no-undo - < <(cat full.tar)
expect 1 'nothing has been changed.*--force' flock "$M/db/version" "$QFS" restore --replace --to /db full.tar
expect 1 'nothing was deleted.*--force' flock "$M/db/version" "$QFS" volume delete /db --recursive --yes --no-undo
q backup -q all.tar
expect 1 'omit --replace' replace all.tar --force
refute grep -e --files-only <<<"$said"
own service /db
expect 1 "is held by .*$WORK/service" replace full.tar
expect 1 "is held by .*$WORK/service" q volume delete /db --recursive --yes --no-undo
umount service
until_ok 20 holder_is /db
has_state today
[ "$(snapshots)" = 2 ] || die "a refusal has taken a snapshot"
expect 0 '"unfinished": false' q volume list /db --json

say "a chain replaces the files, keeps the rest, and can be undone"
taken=$(q snapshot list --volume /db | awk '$1 == "tue" { print $2, $3 }')
expect 0 "has the state of $taken" replace full.tar tue.tar
has_state tuesday
refute grep -E 'today|unfinished' <(getfattr -m - "$M/db")
q volume export | diff settings -
[ "$(stat -c %i "$M/db") $(snapshots)" = "$id 3" ] || die "the volume has lost its identity or a snapshot"
run_advice "to undo it"
has_state today

say "a pipe that breaks twice leaves the first state one command away"
expect 1 'incomplete' replace - < <(cat cut.tar)
expect 1 'an earlier rollback did not finish' replace - < <(cat cut.tar)
expect 1 'is unfinished: a restore with --replace has begun' own service /db
run_advice "undo it with"
has_state today
replace - < <(cat full.tar)
has_state monday
replace --no-undo full.tar tue.tar
has_state tuesday

say "--no-undo keeps the present files if the new ones are too many, or if the archive is one of them"
q volume create /few --files 3
echo present >"$M/few/file"
expect 1 'nothing was restored.*4 files' q restore --replace --no-undo --force --to /few full.tar tue.tar
q backup -q --path /few few.tar
cp few.tar "$M/few"
expect 1 'would delete the archive' q restore --replace --no-undo --to /few "$M/few/few.tar"
expect 1 'would delete the archive' q restore --replace --no-undo --to /few - <"$M/few/few.tar"
grep present "$M/few/file"
q volume set /few --files 4
q restore --replace --no-undo --force --to /few full.tar tue.tar
listing "$M/few" | diff tuesday -
flock "$M/few/version" "$QFS" volume delete /few --recursive --yes --force --no-undo
refute test -e "$M/few"

say "a volume that its parent protects keeps its files"
q volume create /plain/kept
echo present >"$M/plain/kept/file"
for flag in i a; do
    chattr +$flag "$M/plain"
    expect 1 'nothing was deleted.*chattr' q volume delete /plain/kept --recursive --yes --no-undo
    chattr -$flag "$M/plain"
done
grep present "$M/plain/kept/file"

say "an archive that omits the volume does not empty it"
q volume set /db --no-scheduled-snapshots
q snapshot schedule --daily 1
until_ok 20 sh -c "ls $M/.snapshots | grep daily"
expect 7 '' q backup --snapshot "$(ls "$M/.snapshots")" --path /db omitted.tar
expect 1 'lacks the files' replace omitted.tar
expect 1 'lacks the files' replace - < <(cat omitted.tar)
has_state tuesday

say "a recursive deletion asks first"
chattr +i "$M/db/tables/large" "$M/db/tables" "$M/db"
expect 1 'recursive deletes' q volume delete /db
expect 1 "3 files and directories .* and $(snapshots) snapshots" q volume delete /db --recursive </dev/null
expect 1 'nothing was deleted' script -qec "$QFS volume delete /db --recursive" /dev/null <<<n
has_state tuesday
expect 1 'not a volume' q volume delete /plain --recursive --yes
script -qec "$QFS volume delete /db --recursive" /dev/null <<<y
refute test -e "$M/db"
[ "$(q snapshot list --json | jq '.volumes | length')" = 0 ] || die "the volume's snapshots are left"
