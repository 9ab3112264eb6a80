#!/usr/bin/env bash
# limit: 300
# writeback: yes
# undelete opens nothing that was closed, gives no service an empty volume, and leaves no draft unnoticed.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster node
install "$QFS" quorumfs
chmod a+rx "$WORK" "$WORK/.."
ann() { setpriv --reuid 2001 --regid 2001 --groups 3000 "$@"; }
bob() { setpriv --reuid 2002 --regid 2002 --clear-groups "$@"; }
undelete() { "$1" "$WORK/quorumfs" undelete "${@:2}"; }
has() { expect 0 "^$1\$" stat -c '%a %u:%g' "$2"; }
q snapshot schedule -C "$C" --off
install -d -o 2001 -g 2001 "$M/ann"

for who in ann env; do
    say "$who restores the last permissions, and the old ones if nothing was withdrawn"
    D=$M/ann/$who
    ann mkdir "$D"
    # shellcheck disable=SC2016 # Ann's shell expands it.
    (cd "$D" && ann sh -ec 'umask 022; mkdir dir above again tree tree/sub; mkdir -m 700 private
        for f in plain mode key none wider group acl saved renamed hidden rolled dir/f above/f again/f tree/sub/f tree/g
        do echo old >$f; done; chmod 600 wider')
    q snapshot create -C "$C" $who
    (cd "$D" && ann sh -ec 'chmod 600 mode rolled tree/sub/f; chmod 400 key; chmod 0 none; chmod 666 wider
        chgrp 3000 group; chmod 640 group; setfacl -m u:2002:- acl; sed -i s/old/new/ saved; chmod 600 saved
        mv renamed final; sed -i s/old/new/ final; chmod 600 final; mv hidden private; chmod 700 dir above again
        rm -r plain mode key none wider group acl saved dir above again tree; mkdir again')
    expect 0 "1 entry has fewer permissions" undelete $who "$D/mode"
    expect 1 "lacks nothing" undelete $who "$D/mode"
    undelete $who "$D/plain" 2>printed
    refute grep fewer printed
    undelete $who "$D/above/f"
    undelete $who "$D"
    for file in mode none wider saved renamed hidden again/f tree/sub/f; do has "600 2001:2001" "$D/$file"; done
    for file in plain dir/f above/f tree/g; do has "644 2001:2001" "$D/$file"; done
    for dir in dir above; do has "700 2001:2001" "$D/$dir"; done
    has "400 2001:2001" "$D/key"
    has "640 2001:3000" "$D/group"
    has "755 2001:2001" "$D/tree/sub"
    for file in mode key none wider group acl saved renamed hidden {dir,above,again,tree/sub}/f; do
        expect 0 '^old$' ann cat "$D/$file"
        expect 1 "Permission denied" bob cat "$D/$file"
    done
    expect 0 '^old$' setpriv --reuid 2003 --regid 2003 --clear-groups cat "$D/acl"
    refute grep narrowed < <(getfattr -R -d -m - "$D")
done

say "a user's copy elsewhere is closed too, and a rollback brings back the old permissions"
undelete ann --from env --to "$M/ann/copy" "$D/rolled"
has "600 2001:2001" "$M/ann/copy"
undelete env --replace --from env "$D/rolled"
has "644 2001:2001" "$D/rolled"

say "a volume whose files the snapshot omits stays unfinished, until a whole source fills it"
mkdir srv
serves() { mount_at -o exclusive "$C:/apps/$1" srv && ls srv && umount srv; }
fill() {
    q volume create -C "$C" "/apps/$1" "${@:2}"
    echo orders >"$M/apps/$1/table"
}
for volume in db archived accepted; do fill $volume --exclusive --no-scheduled-snapshots; done
fill unsaved --exclusive --no-snapshots
fill cache --no-snapshots
fill whole --exclusive
q volume create -C "$C" /apps/blank --exclusive --no-scheduled-snapshots
echo notes >"$M/apps/notes"
q snapshot create -C "$C" manual
q backup -C "$C" -q --path /apps/archived archived.tar
q snapshot schedule -C "$C" --every 30d --keep 1
until_ok 30 compgen -G "$M/.snapshots/every-*"
scheduled=$(basename "$M"/.snapshots/every-*)
q snapshot schedule -C "$C" --off
for volume in db archived accepted unsaved cache whole blank; do
    q volume delete -C "$C" --recursive --yes "/apps/$volume"
done
rm -r "$M/apps"
for _ in first repeated; do expect 7 "'/apps/db' stays unfinished" undelete env --from "$scheduled" "$M/apps"; done
grep -qx notes "$M/apps/notes"
for volume in db archived accepted unsaved; do
    expect 1 "omits its files" q mount -o exclusive "$C:/apps/$volume" srv
done
expect 0 '^table$' serves whole
serves blank
serves cache
expect 0 "no service can start on the volume /apps/db" q status -C "$C"
undelete env --from manual "$M/apps/db"
q restore -C "$C" -q --replace --to /apps/archived archived.tar
for volume in db archived; do expect 0 '^table$' serves $volume; done
for volume in accepted unsaved; do
    q volume release -C "$C" --force "/apps/$volume"
    serves $volume
done
refute grep unfinished < <(q status -C "$C"; getfattr -R -d -m - "$M/apps")

say "the owner of a tree discards root's draft, and reads nothing of others in it"
mkdir -p files/{a,b,c}
for dir in a b c; do (cd files/$dir && seq 700 | xargs touch); done
chown -R 2001:2001 files
echo secret | install -m 600 -o 2002 /dev/stdin files/a/0
tar -cf files.tar -C files .
T=$M/ann/thesis
q restore -C "$C" -q --to /ann/thesis files.tar
q snapshot create -C "$C" own
install -d -m 700 -o 2002 "$T/c/his"
q snapshot create -C "$C" mixed
drafts() { compgen -G "$M/ann/.unfinished-undelete.*${1:-}"; }
reports() { q status -C "$C" | grep "a stopped undelete has left 1 unfinished copy, such as /ann/.unfinished-undelete."; }
# interrupt SNAPSHOT [PATH] kills root's command once its draft has the path.
# The command stops after each message, so that it cannot finish between two looks.
interrupt() {
    rm -rf "$T"
    strace -D -o /dev/null -e inject=write,writev,sendto,sendmsg:signal=STOP "$QFS" undelete --from "$1" "$T" &
    until drafts "${2:-/a}"; do
        kill -CONT $!
        sleep 0.05
    done
    expect 0 '^1700$' stat -c %a "$(drafts)"
    refute reports
    kill -KILL $!
    exits_with 137 $!
    refute test -e "$T"
    until_ok 30 reports
}
interrupt own /a/0
expect 1 "Permission denied" ann cat "$(drafts /a/0)"
expect 2 "Permission denied" bob ls "$(drafts)"
expect 1 "may not read" undelete ann --from own "$T"
refute drafts
refute reports
[ "$(find "$T" -type f | wc -l)" = 2100 ]

say "root deletes nothing that she has moved into it and could not delete"
interrupt own
ann mkdir "$M/ann/box"
install -D -m 600 -o 2002 files.tar "$M/ann/box/his/file"
ann mv "$M/ann/box" "$(drafts)"
undelete env --from own "$T"
cmp files.tar "$(drafts /box/his/file)"
rm -r "$(drafts)"
refute reports

say "a draft with another user's directory stays root's, and both remedies end the warning"
interrupt mixed
expect 2 "Permission denied" ann ls "$(drafts)"
advises undelete-abandoned 'rm -r'
expect 0 'abandoned \(directory /ann/[.]unfinished-undelete[.][0-9a-f.]*\)' q status -C "$C"
rm -r "$(drafts)"
resolved undelete-abandoned
interrupt mixed
advises undelete-abandoned 'Repeat the command'
undelete env --from mixed "$T"
refute drafts
refute reports
