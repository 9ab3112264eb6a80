#!/usr/bin/env bash
# limit: 600
# release: 0.14.0
# Three members with a parity volume are upgraded from the previous release. Under a leader of either release, and beside
# a write-back mount of the previous one, the new commands for volumes give the right result or change nothing.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
export QUORUMFS_CLUSTER=$C
old() { "$OLD" "$@"; }
has_level() { [ "$(field "$1" format_level)" = "$2" ]; }
upgrade() {
    local pid
    q member ok-to-stop "$1" --wait "$(deadline 60)s"
    pid=$(pid_of "$1")
    kill "$pid"
    wait "$pid"
    run_node "$1"
    healthy
}

# The old mount has unsent changes and cached files when each command starts.
replace_and_delete() {
    q volume create /db --size 7M
    head -c 4M /dev/urandom >"$M/db/large"
    sync "$M"
    q backup -q --path /db - >db.tar
    listing "$M/db" >saved
    echo later >"$M/db/surplus"
    expect 1 'nothing has been changed.*--force' flock "$M/db/large" "$QFS" restore --replace --to /db db.tar
    expect 1 'nothing was deleted.*--force' flock "$M/db/large" "$QFS" volume delete /db --recursive --yes --no-undo
    mkdir -p held
    old mount -o exclusive "$C:/db" held
    expect 1 "is held by" q restore --replace --to /db db.tar
    expect 1 "is held by" q volume delete /db --recursive --yes --no-undo
    umount held
    until_ok 30 touch "$M/db/surplus"

    echo unsent >>"$M/db/surplus"
    expect 0 'to undo it' q restore --replace --to /db db.tar
    listing "$M/db" | diff saved -
    expect 0 '^later unsent$' sh -c "cat '$M'/db/.snapshots/replaced-*/surplus | xargs"
    echo unsent >"$M/db/surplus"
    q restore --replace --no-undo --to /db db.tar
    listing "$M/db" | diff saved -

    echo unsent >"$M/db/surplus"
    q volume delete /db --recursive --yes --no-undo
    refute test -e "$M/db"
}

# A leader of the previous release gives these answers only to a client that asks in its way.
reads_options_and_files() {
    local program
    for program in q old; do
        $program volume list /notes --json | jq --exit-status '.volumes[0].exclusive'
        $program volume list /films --json | jq --exit-status '.volumes[0].parity'
        expect 0 '^M \.$' $program snapshot diff before --path /notes/file
    done
    mkdir -p held
    q mount -o exclusive "$C:/notes" held
    umount held
}

for n in 1 2 3; do QFS=$OLD run_node $n --cluster "$C" --new; done
QFS=$OLD MOUNT_OPTIONS=writeback mount_cluster "$M"
old volume create /notes --exclusive
echo before >"$M/notes/file"
old snapshot create before
echo now >"$M/notes/file"

upgrade 1
old volume create /films --parity
old parity on --volumes --after 0s
put_files films 8
sync "$M"
films_are_coded 8

films=8
for n in 1 2; do
    say "node $n leads the mixed cluster"
    until_ok 30 q transfer $n
    replace_and_delete
    reads_options_and_files
    head -c 2M /dev/urandom | tee films/more$n >"$M/films/more$n"
    sync "$M"
    films_are_coded $((films += 2))
    has_level $n 0.14.0
    agree
done

say "the other members follow, and the films keep their code"
for n in 2 3; do upgrade $n; done
for n in 1 2 3; do until_ok 30 has_level $n 0.15.0; done
replace_and_delete
reads_options_and_files
films_are_coded $films
agree
for n in 1 2 3; do
    end $n
    intact films
    run_node $n
    healthy
done
diff -r films "$M/films"
umount "$M"
