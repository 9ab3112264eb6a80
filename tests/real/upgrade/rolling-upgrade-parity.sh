#!/usr/bin/env bash
# limit: 600
# release: 0.12.0
# The options for parity volumes are refused while a member of 0.12.0 remains, whichever release leads. Afterwards, a
# mount and the commands of 0.12.0 keep the promises for both kinds of data.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.12.0)
QFS=$OLD make_cluster --by-hand node,size=200M node,size=200M node,size=200M
q copies -C "$C" 3
put_files docs 2
upgrade() {
    q member ok-to-stop -C "$C" "$1" --wait 90s
    end "$1"
    run_node "$1"
    healthy
}

upgrade 1
upgrade 2
for leader in 3 1; do
    say "node $leader leads"
    until_ok 30 q transfer -C "$C" $leader
    expect 1 "every member to run" q volume create -C "$C" /films --parity
    expect 1 "needs release 0\.13\.0 on all members" parity on --volumes
    [ ! -e "$M/films" ] || die "the refused command has left a directory"
    expect 0 "^parity: off$" parity
done

upgrade 3
has_switched() { [ "$(field "$1" format_level)" = 0.13.0 ]; }
for n in 1 2 3; do until_ok 30 has_switched $n; done
q volume create -C "$C" /films --parity
parity on --volumes --after 0s
expect 0 " 0\.12\.0 +[^ ]+:$M\$" q top -C "$C"

say "the old mount writes films, and moves files across the border"
put_files films 8
for root in "$WORK" "$M"; do
    mv "$root/films/1" "$root/docs/moved"
    cp "$root/films/2" "$root/docs/copied"
    mv "$root/docs/1" "$root/films/moved"
done
films_are_coded 8

say "the old commands claim no more than is true, and do not widen the scope"
expect 0 "survives the loss of 1 member" "$OLD" copies -C "$C"
"$OLD" status -C "$C" --check
expect 1 "gains nothing" "$OLD" parity on -C "$C"
"$OLD" copies -C "$C" 2
"$OLD" parity on -C "$C" --after 1s
"$OLD" copies -C "$C" 3
holds "parity['scope'] == 'volumes' and parity['after_seconds'] == 1"
films_are_coded 8
keeps_both_promises

say "the old mount rebuilds films from the columns"
umount "$M"
end 2
QFS=$OLD mount_cluster "$M"
diff -r films "$M/films"
diff -r docs "$M/docs"
