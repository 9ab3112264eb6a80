#!/usr/bin/env bash
# Writes tests/fixtures/volumes-0.13.0.tar.xz: three members that were killed while a server had a pid file.
# usage: QFS=PROGRAM_OF_0.13.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-volumes-0.13.0.sh
#
#     db          is exclusive, and has a schedule. Its snapshot `twin` is older than the cluster's of that name.
#     clone       is a clone of `db`.
#     films       has parity, and its data is coded.
#     half        is unfinished, because its rollback to its snapshot `whole` was killed.
#     drafted     does not exist, because the clone of `many` was killed.
#     plain/tree  is incomplete, because its `undelete` from the snapshot `twin` was killed.
#
# The backups are those of `db` in its snapshots `twin` and `later`. The second is an increment.
# shellcheck disable=SC2016 # The server expands its own id.
# shellcheck source=tests/real/lib/volume_fixture.sh
. "$TOP/tests/real/lib/volume_fixture.sh"
# kill_when CONDITION ARGUMENT... runs quorumfs, and kills it as soon as the condition holds.
kill_when() {
    "$QFS" "${@:2}" &
    until eval "$1" >/dev/null 2>&1; do kill -0 $!; done
    kill -9 $!
    exits_with 137 $!
}
change_db() {
    echo "$1" >>"$M/db/appended"
    yes "db $1" | head -c 20000 >"$M/db/$1"
}
is_coded() { q parity --json | jq -e '.coded_bytes > 1500000 and .pending_bytes == 0'; }

up
mkdir -p record tree/{1..30} "$M/plain"
for n in {1..1500}; do echo "$n" >"tree/$((n % 30 + 1))/$n"; done
tar -C tree -cf tree.tar .
q snapshot schedule --off
q volume create /films --parity
q copies 3
q parity on --volumes --after 0s
for n in 1 2 3 4; do yes "film $n" | head -c 500K >"$M/films/$n"; done
until_ok 120 is_coded

q volume create /db --exclusive --no-scheduled-snapshots --size 20M
for volume in half many; do q volume create /$volume; done
for path in half/tree many/tree plain/tree; do q restore -q tree.tar --to /$path; done
change_db first
q snapshot create --volume /db twin
q backup --snapshot twin --path /db record/twin.tar
change_db second
q snapshot create --volume /db later
q backup --snapshot later --since twin --path /db record/later.tar
change_db third
q snapshot create twin
q snapshot schedule --volume /db --weekly 100
q snapshot schedule --weekly 100
for directory in "$M" "$M/db"; do until_ok 60 compgen -G "$directory/.snapshots/weekly*"; done
q volume clone /db /clone
change_db fourth

q snapshot create --volume /half whole
mv "$M/half/tree" "$M/half/newer"
kill_when "test -e $M/half/tree/1" volume rollback /half whole
until_ok 60 sh -c "'$QFS' volume list /half --json | grep '\"unfinished\": true'"
kill_when "ls -d $M/.*drafted*/tree/1" volume clone /many /drafted
rm -r "$M/plain/tree"
kill_when "test -e $M/plain/tree/1" undelete --from twin /plain/tree
(($(find "$M/plain/tree" -type f | wc -l) < 1500))

sh -c 'set -C; echo $$ >"$0"; exec sleep 600' "$M/server.pid" &
until_ok 30 test -s "$M/server.pid"
expect 1 busy q kv delete server.pid

files tree >record/tree
for path in db clone films db/.snapshots/{twin,later} .snapshots/twin/db; do
    listing "$M/$path" | sed "s|^|$path |"
done >record/listings
for name in twin later; do files "$M/db/.snapshots/$name" >record/files-$name; done
q volume export >record/volumes.json
agree
for n in 1 2 3; do kill_node $n; done
find "$D"/n? -type f -exec fallocate --dig-holes {} \;
tar -cSJf "$TOP/tests/fixtures/volumes-0.13.0.tar.xz" -C "$WORK" record \
    -C /run --exclude 'cluster/log/*' --exclude 'cluster/mnt/*' --exclude cluster/mnt --exclude '*.pid' --exclude lock cluster
