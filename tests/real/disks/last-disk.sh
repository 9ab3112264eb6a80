#!/usr/bin/env bash
# tier: gate
# limit: 300
# Follows docs/guides/last-disk.md with the read-only disks of one of three nodes, and then the advice of `recover` and `scrub`.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
mkdir bin home old disk
install "$QFS" bin/quorumfs
chmod a+rx "$WORK" "$WORK/.."
chown nobody home
PATH=$WORK/bin:$PATH
as_user() { (cd "$WORK/home" && setpriv --reuid 65534 --regid 65534 --clear-groups "$@"); }
localize() { sed "s|/mnt/old/quorumfs|$WORK/old|; s|/mnt/disk1|$WORK/disk|; s|/srv/copy|$WORK/copy|; s|NAME|noon|"; }
# follow HEADING runs that example as an ordinary user without a network.
follow() { (cd home && manual_example guides/last-disk "$1" | localize | unshare --net setpriv --reuid 65534 --regid 65534 --clear-groups sh); }
export_old() { q backup --from-survivor old --store disk "$@"; }
text() { seq -f "$1-%06g" 3000; }
attributes() { (cd "$1" && getfattr -d -m '^(user|system)' docs docs/later); }
odd=$'it\'s $(odd)\n"name"'
long=$(printf %0255d 0)

make_cluster --by-hand node,store=100M node node
mkdir -m 777 "$M/docs"
for name in report "$odd"; do text first >"$M/docs/$name"; done
text doomed >"$M/log"
text first >"$M/draft"
text unrelated >"$M/final"
ln "$M/docs/report" "$M/twin"
q snapshot create -C "$C" noon
for name in report "$odd"; do text doomed >"$M/docs/$name"; done
mv "$M/draft" "$M/final"
text doomed >"$M/final"
ln "$M/final" "$M/$long"
ln "$M/twin" "$M/triplet"
head -c 5M /dev/urandom >"$M/large"
ln "$M/large" "$M/docs/link"
q snapshot create -C "$C" evening
text later >"$M/docs/later"
setfacl -m u:1234:rw "$M/docs/later"
setfacl -dm g:99:rx "$M/docs"
setfattr -n user.origin -v scanner "$M/docs/later"
q compression on -C "$C"
attributes "$M" >wanted-attributes
listing "$M" >wanted
until_ok 60 compgen -G "$D/store1.1/pay-*"
expect 1 "in use by process.*Stop that node" q backup --from-survivor "$D/n1" out.tar
umount "$M"
agree
for n in 1 2 3; do end $n; done
cp -a "$D/n1" copy
cp -a "$D/store1.1" moved
umount "$D/store1.1"
chmod -R a+rX copy moved
mount --bind -o ro copy old
mount --bind moved disk

say "an ordinary user gets all files, and the disks stay as they are"
{ listing copy && listing moved; } >before
expect 0 "the state is from $(date -u +%Y)" follow "Check a stopped node"
follow "Save the files" 2>said
refute grep ^tar: said
listing home/files | diff wanted -
attributes home/files | diff wanted-attributes -
q backup --from-survivor copy --store moved --path /docs --quiet - 2>said | tar -xO later | cmp - <(text later)
refute test -s said
export_old --path .snapshots/noon/docs - | tar -xO report | cmp - <(text first)
{ listing copy && listing moved; } | diff before -

say "mistakes are explained"
expect 1 "data disk.*without their names" q backup --from-survivor disk out.tar
expect 1 "data disk $D/store1.1, which was not found" q backup --from-survivor old out.tar
expect 1 "^  20.* evening" export_old --snapshot never out.tar
expect 1 "no such directory" export_old --path never out.tar
expect 1 "--store .*home: .*pay-" export_old --store home out.tar
expect 2 "given twice" export_old --from-survivor copy out.tar
mkdir moved/below
for file in moved/{,below/}out.tar; do expect 2 "being read" export_old "$file"; done
rmdir moved/below
expect 1 "with sudo" as_user quorumfs backup --from-survivor "$D/n2" out.tar
for path in copy/meta "$(compgen -G 'copy/seg-*' | head -1)" moved moved/store "$(compgen -G 'moved/pay-*' | head -1)"; do
    chmod o-r "$path"
    expect 1 "cannot read ../$path: .*with sudo" as_user quorumfs backup --from-survivor ../copy --store ../moved --skip-damaged out.tar
    mount --bind moved "$D/store1.1"
    expect 1 "cannot read .*with sudo" as_user quorumfs recover --from-survivor ../copy --address "$(addr 1)"
    umount "$D/store1.1"
    chmod o+r "$path"
done
export_old --quiet - | {
    head -c 1 >/dev/null
    expect 1 "in use by a reader" q node --id 1 --data copy --listen "unix:$WORK/unused"
    cat >/dev/null
}
expect 2 "cannot be combined" export_old -C "$C" out.tar
expect 2 "need --from-survivor" q backup --store disk out.tar
refute test -e out.tar

say "damaged files are named with their intact versions"
grep -abHo 'doomed-00151[01]' copy/{seg,pay}-* moved/pay-* 2>/dev/null | while IFS=: read -r file offset _; do
    printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
done
expect 1 "7 files cannot be read; --skip-damaged" follow "Check a stopped node"
[[ $said = *"'noon' has lost"*"'evening' has lost"*"/final: noon, as /draft"* ]] || die "$said"
rm -r home/files
expect 0 "^  /docs/report: noon" follow "Save the files"
[ "$(cd home/files && echo * docs/*)" = "docs large docs/later docs/link" ]
expect 7 "lost data: log" follow "Get earlier versions"
tar -xOf home/earlier.tar docs/report | cmp - <(text first)

say "a new cluster takes the archive"
q init --dir fresh --address "$(addr 4)" >/dev/null
(cd home && QUORUMFS_CLUSTER=$WORK/fresh expect 7 "lacks 7 damaged" sh -c "$(manual_example guides/last-disk "Start a new cluster")")
cmp fresh/mnt/large home/files/large
halt fresh

say "the old cluster continues"
mount --bind moved "$D/store1.1"
grep '^quorumfs .*/srv/copy' "$TOP/docs/guides/last-disk.md" | localize | sed "/init/s|$| --dir m1 --address $(addr 1)|" | sh -e >recovered
tr -d "'" <recovered | grep -Fx "  $(grep '^quorumfs init --adopt' "$TOP/docs/guides/last-disk.md" | localize)"
C=$WORK/m1 M=$WORK/m1/mnt
q snapshot schedule --off -C "$C"

say "undelete restores no unreadable version in silence"
for who in env as_user; do
    expect 0 "newest intact version is in 'noon'" $who quorumfs undelete "$M/docs/report" --to "$M/docs/$who"
    cmp "$M/docs/$who" <(text first)
    expect 1 "unreadable.*/log" $who quorumfs undelete "$M/log" --to "$M/docs/$who.log"
    expect 1 "2 files are damaged" $who quorumfs undelete --from evening "$M/docs" --to "$M/docs/$who.tree"
    cmp "$M/docs/$who.tree/link" "$M/large"
    $who quorumfs undelete --no-verify "$M/log" --to "$M/docs/$who.unread"
    rm -r "$M/docs/$who"*
done

say "the advice restores before it deletes"
export QUORUMFS_CLUSTER=$C MOUNT=$M
commands() { grep -E '^  (quorumfs undelete|quorumfs snapshot delete|mv|ln) '; }
expect 1 '"intact_snapshot": "noon"' q scrub --list-damaged --json
expect 0 "2 files are the same.*stay unreadable" q undelete --replace --from evening /docs --dry-run
expect 0 "unreadable.*/log" q undelete --replace --from evening /log
expect 1 "^  /docs/report: noon" q scrub --list-damaged
commands <<<"$said" | diff <(commands <recovered) -
commands <<<"$said" | sh -e
test "$M/final" -ef "$M/$long"
test "$M/twin" -ef "$M/triplet"
test "$M/twin" -ef "$M/docs/report"
expect 1 "nothing has been changed" q undelete --replace --from evening /docs
expect 1 "snapshot delete noon" q scrub --list-damaged
deletions=$(commands <<<"$said")
rm "$M/log"
halt m1
expect 7 "the backup is complete, but . snapshots have lost data" q backup --from-survivor copy /dev/null
q up --dir m1 >/dev/null
sh -e <<<"$deletions"
until_ok 60 q scrub --list-damaged
for name in report "$odd" ../final; do cmp "$M/docs/$name" <(text first); done
