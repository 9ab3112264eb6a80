#!/usr/bin/env bash
# limit: 300
# writeback: yes
# Users without an identity restore their files through a mount, and learn nothing about those of others.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node
install "$QFS" quorumfs
chmod a+rx "$WORK" "$WORK/.."
ann() { setpriv --reuid 2001 --regid 2001 --groups 3000 "$@"; }
bob() { setpriv --reuid 2002 --regid 2002 --clear-groups "$@"; }
undelete() { "$1" "$WORK/quorumfs" undelete "${@:2}"; }
snapshot() { q snapshot create -C "$C" "$1"; }
describe() (
    cd "$1"
    find . -printf '%p %y %m %U %G %n %s %b %T@ %l\n' | sort
    find . -print0 | sort -z | xargs -0 getfattr -h -d -m -
    find . -type f -size -2M -print0 | sort -z | xargs -0 cksum
)
q snapshot schedule -C "$C" --off
q volume create /ann -C "$C"
install -d -m 700 -o 2001 -g 2001 "$M/ann"
install -d -m 700 -o 2002 -g 2002 "$M/bob"
install -d -m 1777 "$M/shared"
install -d -m 700 -o 2001 -g 2001 "$M/shared/own"
P=$M/ann/paper

say "a tree returns from the newest snapshot with all its attributes"
ann mkdir -p "$P/deep/er" "$P/sealed"
(cd "$P" && ann sh -ec 'echo old >draft; echo gone >early')
snapshot z-first
(cd "$P" && ann sh -ec 'echo newer >draft; rm early; seq 100000 >deep/er/data; ln draft sealed/twin; ln -s deep link
    mkfifo pipe; truncate -s 3G sparse; echo end >>sparse; chgrp 3000 draft deep; chmod 2750 deep; chmod 500 sealed
    setfattr -n user.note -v x deep/er/data; setfacl -m u:2002:r deep/er/data; chmod u-w deep/er/data
    setfacl -d -m u:2002:rx deep ..')
describe "$P" >wanted
snapshot a-second
snapshot b-third
rm -r "$P"
expect 0 "'z-first' has 1 more entry" undelete ann "$P"
describe "$P" | diff wanted -
expect 1 "lacks nothing" undelete ann "$P"
undelete ann --list "$P/draft" >versions
[ "$(awk '/^20/ { printf "%s:%s ", $NF, $(NF - 1) }' versions)" = "b-third:6 z-first:4 " ] || die "$(cat versions)"
undelete env --list "$P/draft" | diff versions -

say "the hints work, and nothing is overwritten"
undelete ann --from z-first "$P"
[ "$(cat "$P/early" "$P/draft")" = $'gone\nnewer' ]
expect 1 "never overwrites.*--to" undelete ann --from z-first "$P/draft"
undelete ann "$M/.snapshots/z-first/ann/paper/draft" --to "$M/shared/own/new/draft"
[ "$(cat "$M/shared/own/new/draft")" = old ]
install -d -m 700 -o 2001 outside
undelete ann "$P/sparse" --to outside/sparse
[ "$(tail -c 4 outside/sparse)" = end ]
(($(stat -c %b outside/sparse) < 10000))
expect 4 "no snapshot has" undelete ann "$P/never"
expect 4 "no snapshot named" undelete ann --from ../ann "$P"
expect 1 "sudo.*--to" undelete ann --replace "$P"
expect 1 "quorumfs undelete" ann ./quorumfs snapshot list -C "$C"

say "deleted parents and symbolic links, in a bind mount and in a sub-directory mount"
mkdir bound sub
mount --bind "$M/ann" bound
mount_at "$C:/ann" sub
for home in bound sub; do
    rm -r "$P"
    (cd $home && undelete ann paper/link/er/data)
    [ "$(ls "$P") $(stat -c %a "$P/deep") $(wc -l <"$P/deep/er/data")" = "deep 2750 100000" ]
    umount $home
done

say "a run that a quota has stopped continues from the same snapshot"
find "$P" -mindepth 1 -delete
q volume set /ann --files 6 -C "$C"
expect 1 "repeat the command" undelete ann --from a-second "$P"
snapshot partial
q volume set /ann --files 0 -C "$C"
expect 0 "continuing.*a-second" undelete ann "$P"
describe "$P" | grep -v '^\. d' | diff <(grep -v '^\. d' wanted) -

say "a run that is killed at any step shows the whole tree or nothing, and its repetition leaves no draft"
for call in mkdirat linkat fchmod renameat2; do
    for ((step = 1, killed = 1; killed; step++)); do
        rm -r "$P"
        killed=0
        strace -f -o /dev/null -e "inject=$call:signal=KILL:when=$step" setpriv --reuid 2001 --regid 2001 --groups 3000 \
            "$WORK/quorumfs" undelete --from a-second "$P" &>/dev/null || killed=1
        ((killed || step > 1)) || die "no run was killed at $call"
        [ -e "$P" ] || undelete ann --from a-second "$P" >/dev/null
        describe "$P" | diff wanted -
        refute grep unfinished <(ls -A "$M/ann")
    done
done

say "root removes the draft of a user's run that it completes"
# signalled SIGNAL CALL runs ann's undelete, and sends it the signal after the first such call in the volume's root.
signalled() {
    exec strace -D -f -o trace -P "$M/ann" -e "inject=$2:signal=$1:when=1" setpriv --reuid 2001 --regid 2001 --groups 3000 \
        "$WORK/quorumfs" undelete --from a-second "$P" &>printed
}
is_whole_without_draft() {
    describe "$P" | diff wanted -
    [ "$(ls -A "$M/ann")" = paper ] || die "a draft is left: $(ls -A "$M/ann")"
}
for call in mkdirat renameat2; do
    rm -r "$P"
    (signalled KILL $call) && die "the run was not killed at $call"
    [ $call = mkdirat ] || compgen -G "$M/ann/.unfinished-undelete.*/draft"
    undelete env --from a-second "$P"
    is_whole_without_draft
done

say "the loser of two runs says so, and leaves no draft"
for winner in ann env mkdir; do
    rm -rf "$P" trace
    signalled STOP mkdirat &
    until_ok 30 grep -q "stopped by SIGSTOP" trace
    if [ $winner = mkdir ]; then ann mkdir "$P"; else undelete $winner --from a-second "$P"; fi
    kill -CONT $!
    exits_with 1 $!
    [[ $(<printed) == *"another command"* && $(<printed) != *"unfinished copy"* ]] || die "$(<printed)"
    [ $winner != mkdir ] || { [ "$(ls -A "$M/ann")" = paper ] && continue; }
    is_whole_without_draft
done
rm -r "$P"
expect 0 "from the snapshot 'b-third'" undelete ann "$P"

say "renamed parents are followed, and the umask has no effect"
describe "$P/deep/er" >wanted
snapshot unrenamed
mv "$P/deep" "$P/d"
mv "$P" "$P-final"
rm -r "$P-final/d/er"
expect 0 unrenamed undelete ann --list "$P-final/d/er/data"
undelete ann "$P-final/d/er/data"
describe "$P-final/d/er" | diff wanted -
mv "$P-final" "$P"
(umask 377 && undelete ann "$P/d/er" --to "$M/shared/own/masked/er")
describe "$M/shared/own/masked/er" | diff wanted -

say "another user cannot tell a private file from a missing one"
for option in --list "--to=$M/bob/loot"; do
    expect 1 "permission denied" undelete bob "$option" "$P/draft"
    first=$said
    expect 1 "permission denied" undelete bob "$option" "$P/never"
    [ "${said/never/draft}" = "$first" ] || die "the messages differ"
done
refute test -e "$M/bob/loot"

say "of a shared tree, that user gets only the readable part, and lends no rights"
(cd "$M/shared" && ann sh -ec 'mkdir -p tree/closed; cd tree; touch closed/hidden secret tool; chmod 700 closed secret
    chmod 6775 tool')
snapshot shared
rm -r "$M/shared/tree"
expect 1 "may not read or create 2 entries" undelete bob "$M/shared/tree"
[[ $said != *hidden* ]]
[ "$(ls "$M/shared/tree") $(stat -c '%a %u' "$M/shared/tree/tool")" = "tool 755 2002" ]
expect 1 "permission denied" undelete bob --list "$M/shared/tree/secret"

say "root or the owner completes what another user has begun"
undelete env "$M/shared/tree"
[ "$(stat -c '%a %u' "$M/shared/tree/secret")" = "700 2001" ]
colleague() { setpriv --reuid 2003 --regid 2003 --groups 3000 "$@"; }
install -d -m 2770 -g 3000 "$M/lab"
(cd "$M/lab" && ann sh -ec 'umask 007; mkdir -p paper/part; seq 9 >paper/text; umask 077; seq 9 | tee paper/notes >paper/part/notes')
snapshot lab
for who in ann env; do
    for begun in paper paper/text; do
        rm -r "$M/lab/paper"
        expect '[01]' "restored" undelete colleague "$M/lab/$begun"
        undelete $who "$M/lab/paper/part/notes"
        undelete $who "$M/lab/paper"
        [ "$(ann cat "$M/lab/paper"/{text,notes,part/notes} | wc -l)" = 27 ]
    done
done

say "the mark of such a directory gives nothing to a user who could not enter the original"
install -d -m 3777 -g 3000 "$M/open"
(cd "$M/open" && ann sh -ec 'mkdir -m 700 private; mkdir -m 770 group; mkdir private/in group/in; touch private/in/file group/in/file')
snapshot open
for dir in "$M"/open/{private,group}; do
    rm -r "$dir"
    bob mkdir -m 770 "$dir" "$dir/in"
    bob setfattr -n user.quorumfs.stand-in "$dir" "$dir/in"
    for who in ann env; do expect 1 "belongs to another user" undelete $who "$dir"; done
    refute test -e "$dir/in/file"
done

say "a run that restores nothing leaves no directory"
q volume create /tight -C "$C"
chown 2001 "$M/tight"
(cd "$M/tight" && ann sh -ec 'mkdir -p d/e; seq 300000 >d/e/big')
snapshot tight
rm -r "$M/tight/d"
q volume set /tight --size 1M -C "$C"
for run in ann env "env --replace"; do
    for path in d/e/big d/e; do
        # shellcheck disable=SC2086 # The run may have an option.
        expect 1 "quota exceeded" undelete $run "$M/tight/$path"
        [[ $said != *incomplete* ]] || die "$said"
        refute test -e "$M/tight/d"
    done
done

say "an append-only directory gets its entries back, although it allows no rename"
install -d -o 2001 -g 2001 "$M/logs"
(cd "$M/logs" && ann sh -ec 'mkdir -p year/month; echo line >year/month/log; ln -s year current')
describe "$M/logs/year" >wanted
snapshot logs
for who in ann env; do
    rm -r "$M/logs/year" "$M/logs/current"
    chattr +a "$M/logs"
    undelete $who "$M/logs/year"
    undelete $who "$M/logs"
    chattr -a "$M/logs"
    describe "$M/logs/year" | diff wanted -
    [ "$(ls -A "$M/logs")" = $'current\nyear' ] || die "$(ls -A "$M/logs")"
done
