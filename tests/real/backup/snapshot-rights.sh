#!/usr/bin/env bash
# limit: 200
# writeback: yes
# Withdrawing a permission also closes the snapshots, and nothing else does.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node
install "$QFS" quorumfs
chmod a+rx "$WORK" "$WORK/.."
ann() { setpriv --reuid 2001 --regid 2001 --clear-groups "$@"; }
bob() { setpriv --reuid 2002 --regid 2002 --groups 3000 "$@"; }
# Ann works on another mount, whose changes may not be committed yet.
does() { (cd other/ann && ann sh -ec "$1"); }
old=$M/.snapshots/before/ann
open() { for file; do expect 0 '^old$' bob cat "$old/$file"; done; }
closed() { for file; do expect 1 'Permission denied' bob cat "$old/$file"; done; }
mkdir other
mount_at --pidfile "$WORK/other.pid" "$C" other
install -d -o 2001 -g 2001 "$M/ann"
# shellcheck disable=SC2016 # Ann's shell expands it.
does 'mkdir mail swapped moved left both box; mkdir -m 700 private
    for f in public mode saved renamed hidden deleted acl named group linked twin mail/letter mail/gone swapped/file \
        moved/file left/file both/file zipped exported box/file barred binned edited packed shipped; do echo old >$f; done
    setfattr -n user.note -v old mode; cp /bin/true program; ln twin private/twin; ln left/file private/left'
chgrp 3000 "$M/ann/group"
q snapshot create -C "$C" before
open public mode saved renamed hidden deleted acl named group linked twin {swapped,moved,left,both}/file mail/letter
bob env "$old/program"

say "modes close files, directories and attributes, except for the owner and root"
does 'chmod go= mode mail program; rm mail/gone'
closed mode mail/letter mail/gone
expect 2 'Permission denied' bob ls "$old/mail"
expect 1 'Permission denied' bob getfattr -n user.note "$old/mode"
expect 126 'Permission denied' bob env "$old/program"
does 'chmod 0 mode'
expect 0 '^old$' ann cat "$old/mode" "$old/mail/gone"
expect 0 '"old"' ann getfattr -n user.note "$old/mode"
expect 0 '^old$' cat "$old/mode"
expect 0 '^old$' bob --inh-caps +dac_read_search --ambient-caps +dac_read_search cat "$old/mail/letter"

say "a file stays closed when it is saved under its name, renamed or moved"
does 'chmod go= saved renamed; sed -i s/old/new/ saved; mv renamed elsewhere; mv hidden moved private; rm deleted
    rm -r swapped; mkdir -m 700 swapped; mv both else; chmod go= else/file; sed -i s/old/new/ else/file'
closed saved renamed hidden moved/file swapped/file both/file
open public deleted

say "ACLs and groups count"
does 'setfacl -m u:2002:- acl; chmod go= named; setfacl -m u:2002:r named'
chmod o= "$M/ann/group"
closed acl
open named group
chgrp 3001 "$M/ann/group"
closed group

say "one open name suffices"
does 'ln linked private/linked; chmod go= left'
open linked twin
closed left/file

say "what is closed stays closed when it is deleted, compressed or moved to another volume"
q volume create -C "$C" /volume
chown 2001 "$M/volume"
does 'chmod go= zipped exported box; gzip zipped; mv exported ../volume; rm -r box; setfacl -m u:2002:- barred; rm barred
    mkdir -m 700 bin; mv binned bin; rm -r bin; sed -i s/old/new/ edited; chmod go= edited; rm edited
    gzip packed; mv shipped ../volume'
closed zipped exported box/file barred binned edited
open packed shipped
expect 0 '^old$' ann cat "$old"/{zipped,exported,box/file,barred,binned,edited}
for file in zipped box barred; do
    expect 1 'has been closed' q undelete -C "$C" --to /reopened "/ann/$file"
done
q undelete -C "$C" --to /ann/private/copy /ann/barred
q undelete -C "$C" --to /reopened /ann/packed

say "also in the snapshot of a volume"
does 'echo old >../volume/open; echo old >../volume/shut'
q snapshot create -C "$C" --volume /volume own
does 'chmod go= ../volume/shut; rm ../volume/open ../volume/shut'
old=$M/volume/.snapshots/own closed shut
old=$M/volume/.snapshots/own open open

say "a colleague's trash or private file never stops the owner"
install -d -m 777 "$M/team"
bob mkdir "$M/team/project"
bob chmod 777 "$M/team/project"
# shellcheck disable=SC2016 # Ann's shell expands it.
does 'cd ../team; mkdir thesis; for f in thesis/chapter report project/part; do echo old >$f; done; chmod 777 thesis'
q snapshot create -C "$C" team
bob sh -ec "cd $M/team; mkdir -m 700 trash; mv thesis project trash; mv \$(mktemp -p .) report"
ann ./quorumfs undelete "$M/team/thesis" "$M/team/project/part"
ann ./quorumfs undelete --from team --to "$M/team/report.old" "$M/team/report"
expect 0 '^old old old$' xargs < <(cat "$M"/team/{thesis/chapter,project/part,report.old})
bob rm -r "$M/team/trash"
expect 0 '^old$' ann cat "$M"/.snapshots/team/team/{thesis/chapter,project/part}
expect 1 'Permission denied' setpriv --reuid 2003 --regid 2003 --clear-groups cat "$M/.snapshots/team/team/thesis/chapter"

say "the commands give an ordinary user no more"
install -d -o 2002 "$M/bob"
for file in mode mail acl zipped box; do
    expect 1 'may not read|permission denied' bob ./quorumfs undelete --from before --to "$M/bob/$file" "$M/ann/$file"
    expect 1 'denied|identity' bob ./quorumfs kv get "$old/$file"
    expect 1 'denied|identity' bob ./quorumfs backup --path "$old/$file" "$M/bob/$file.tar"
done
refute grep -r old "$M/bob"
bob ./quorumfs undelete --to "$M/bob/public" "$M/ann/public"

say "the rule holds on the mount of a snapshot, and ends at the directory of a mount"
mkdir past home
q mount -o snapshot=before --pidfile "$WORK/past.pid" "$C" past
old=past/ann closed mode saved mail/letter
old=past/ann open public
q mount --pidfile "$WORK/home.pid" "$C:/ann" home
chmod go= "$M"
old=home/.snapshots/before closed mode saved mail/letter
old=home/.snapshots/before open public
chmod go=rx "$M"

say "a new mount process, which has looked up no names, comes to the same verdicts"
(
    cd "$old/both" && exec 7<../left
    q mount --upgrade "$M"
    old=. closed file
    old=/dev/fd/7 closed file
    old=.. open deleted
)

say "granting a permission again opens the snapshot"
does 'chmod 644 mode; chmod 755 mail'
open mode mail/letter mail/gone
