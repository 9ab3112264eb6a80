#!/usr/bin/env bash
# limit: 400
# writeback: yes
# undelete follows the same rules for root, who has an identity, and for a user, who has only a mount.
# shellcheck disable=SC2016 # The users' shells expand them.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/quotas.sh
. "$TOP/tests/real/lib/quotas.sh"
make_cluster node
install "$QFS" quorumfs
chmod a+rx "$WORK" "$WORK/.."
q snapshot schedule -C "$C" --off
umask 022
undelete() { "$who" "$WORK/quorumfs" undelete "${@:1:$#-1}" "$PWD/${!#}"; }
snapshot() { q snapshot create -C "$C" "$who-$1" >/dev/null; }
is_quiet() { refute grep warning <<<"$said"; }
# limit_to_use FILES lets Ann have no more bytes than now, and so many more files.
limit_to_use() {
    quota set $ANN --size 0
    sync "$M"
    until_ok 30 is_counted
    quota set $ANN --size "$(listed user $ANN bytes)" --files $(($(listed user $ANN files) + $1))
}

choice_of_a_snapshot() {
    ann sh -ec 'mkdir ann/tree; touch ann/tree/1 ann/tree/2'
    snapshot full
    ann rm ann/tree/1
    snapshot later
    ann setfattr -n user.quorumfs.unfinished -v "$who-full" ann/tree
    snapshot unfinished
    ann rm -r ann/tree
    expect 0 "from the snapshot '$who-later'" undelete ann/tree
    grep "'$who-full' has 1 more entry" <<<"$said"
}

an_interrupted_run_of_the_user() {
    ann sh -ec 'mkdir -p ann/tree/sub; cd ann/tree/sub; touch 1 2 3 4'
    snapshot whole
    ann rm ann/tree/sub/4
    snapshot fewer
    ann rm -r ann/tree/sub
    limit_to_use 3
    expect 1 "quota exceeded" ann "$WORK/quorumfs" undelete --from "$who-whole" "$PWD/ann/tree"
    quota unset $ANN
    expect 0 "continuing.*$who-whole" undelete ann/tree
    diff <(listing ann/tree) <(listing "$M/.snapshots/$who-whole/${PWD#"$M/"}/ann/tree")
    expect 1 'No such attribute' getfattr -n user.quorumfs.unfinished ann/tree
}

directories_of_other_users() {
    ann sh -ec 'mkdir -m 700 shared/notes; cd shared/notes; mkdir sub; echo secret | tee diary >sub/diary'
    ann sh -ec 'mkdir -m 777 shared/project; mkdir -m 700 shared/project/own; touch shared/project/file shared/project/own/diary'
    snapshot private
    ann rm -r shared/notes shared/project/*
    bob mkdir -m 777 shared/notes shared/project/own shared/trap
    for path in notes notes/diary notes/sub/diary; do
        expect 1 "shared/notes' belongs to another user .id $BOB.*--to" undelete shared/$path
    done
    [ "$who" = ann ] || expect 1 "belongs to another user" undelete --replace shared/notes/diary
    expect 1 "shared/trap' belongs to another user" undelete --to "$PWD/shared/trap" shared/notes
    expect 1 "shared/trap' belongs to another user" undelete --to "$PWD/shared/trap/diary" shared/notes/diary
    expect 1 "project/own' belongs to another user" undelete shared/project
    test -e shared/project/file
    [ -z "$(find shared/{notes,trap,project/own} -mindepth 1)" ] || die "Bob has got files"

    expect 0 restored undelete --to "$PWD/shared/trap/notes" shared/notes
    is_quiet
    bob mv shared/notes shared/bobs
    expect 0 restored undelete shared/notes
    is_quiet
    expect 1 'Permission denied' bob cat shared/notes/diary
}

files_that_become_more_visible() {
    local change
    ann sh -ec 'mkdir -m 700 shared/d; cd shared/d; mkdir sub; echo secret | tee open sub/open >closed; chmod 600 closed'
    snapshot hidden
    for change in "chmod 755" "chmod 710" "setfacl -m u:$BOB:x"; do
        ann rm -r shared/d
        ann mkdir -m 700 shared/d
        expect 0 restored undelete shared/d/open
        is_quiet
        # shellcheck disable=SC2086 # The command has arguments.
        ann $change shared/d
        expect 0 restored undelete shared/d/closed
        is_quiet
        expect 1 "shared/d/sub' would become visible to more users.*chmod go=" undelete shared/d
        refute test -e shared/d/sub
        ann mkdir shared/d/sub
        expect 1 "shared/d/sub/open' would become visible" undelete shared/d/sub/open
        ann chmod go= shared/d
        expect 0 restored undelete shared/d
    done
    expect 1 "(shared/copy' would become visible|shared/d/open' has been closed).*mkdir -m 700" undelete --to "$PWD/shared/copy" shared/d/open
    refute test -e shared/copy
    ann mkdir -m 700 shared/mine
    expect 0 restored undelete --to "$PWD/shared/mine/copy" shared/d/open
    expect 1 'Permission denied' bob cat shared/mine/copy
    expect 0 restored undelete --to "$PWD/shared/clone" shared/d
    expect 0 '^secret$' cat shared/clone/sub/open
    expect 0 restored undelete --to "$PWD/ann/copy" shared/d/open
    is_quiet
}

is_linked() { [ "$1" -ef "$2" ] || die "$1 is not a link to $2"; }
is_copy() { refute test "$1" -ef "$2"; }

files_with_other_names() {
    ann sh -ec 'cd ann; mkdir -p cache/pkgs envs; cd cache/pkgs; for i in 1 2 3 4 5 6; do seq $i 20000 >$i; done; ln -s 1 symlink
        cd ../..; cp -al cache/pkgs envs/a; ln envs/a/1 envs/a/twin; echo alone >single'
    snapshot linked
    limit_to_use 0
    ann rm -r ann/envs/a
    expect 0 restored undelete ann/envs/a
    for name in 1 6 twin; do is_linked ann/envs/a/$name ann/cache/pkgs/${name/twin/1}; done
    expect 0 '^2$' stat -c %h ann/envs/a/symlink

    say "the other names have been renamed, or restored before"
    ann rm -r ann/envs/a
    ann mv ann/cache ann/moved
    expect 0 restored undelete ann/envs/a
    is_linked ann/envs/a/2 ann/moved/pkgs/2
    ann mv ann/moved ann/cache
    quota unset $ANN
    expect 0 restored undelete --to "$PWD/ann/copy" ann/envs/a
    is_copy ann/copy/2 ann/cache/pkgs/2
    is_linked ann/copy/1 ann/copy/twin
    ann rm -r ann/envs ann/cache
    for path in cache envs; do expect 0 restored undelete ann/$path; done
    is_linked ann/envs/a/3 ann/cache/pkgs/3

    say "a tree that has only been moved aside stays independent"
    snapshot aside
    ann mv ann/copy ann/aside
    expect 0 restored undelete ann/copy
    is_copy ann/copy/1 ann/aside/1
    is_linked ann/copy/1 ann/copy/twin

    say "a file that has changed, or that had only one name, is copied"
    snapshot unchanged
    ann sh -ec 'cd ann; rm -r envs/a; mv single renamed; cd cache/pkgs
        printf x | dd of=2 conv=notrunc status=none; touch -r ../../copy/2 2; chmod 666 3'
    for path in envs/a single; do expect 0 restored undelete ann/$path; done
    for name in 2 3; do is_copy ann/envs/a/$name ann/cache/pkgs/$name; done
    is_linked ann/envs/a/4 ann/cache/pkgs/4
    is_copy ann/single ann/renamed
    cmp ann/envs/a/2 ann/copy/2
    expect 0 '^644$' stat -c %a ann/envs/a/3
}

sparse_files() {
    ann sh -ec 'mkdir ann/s; cd ann/s; truncate -s 1P empty; truncate -s 200K small; echo end >>small
        echo start >huge; truncate -s 500T huge; echo middle >>huge; truncate -s 1P huge'
    snapshot sparse
    ann rm -r ann/s
    expect 0 restored undelete ann/s
    expect 0 "^$((1 << 50)) $((1 << 50)) 204804\$" echo "$(stat -c %s ann/s/{empty,huge,small} | xargs)"
    expect 0 '^middle$' dd if=ann/s/huge iflag=skip_bytes,count_bytes skip=500T count=7 status=none
    cmp ann/s/small "$M/.snapshots/$who-sparse/${PWD#"$M/"}/ann/s/small"
    (($(du -sk ann/s | cut -f1) <= 16)) || die "the holes have been filled: $(du -ak ann/s)"
}

a_tree_that_is_swapped_during_the_run() {
    local pid
    install -d -m 777 open
    ann bash -ec 'mkdir -m 700 open/tree; cd open/tree; touch a{1..100}; for n in {1..100}; do ln a$n z$n; done'
    if [ "$who" = env ]; then # Root's run would otherwise end within a few commits.
        mkdir -p "$WORK/filler" && touch "$WORK"/filler/{1..6000}
        tar -c -C "$WORK/filler" . | q restore -q --to "$PWD/open/tree/m" -
    fi
    snapshot links
    mv open/tree open/deleted
    rm open/deleted/[az]*
    ann mkdir -m 700 open/tree
    "$who" sh -c 'echo $$; exec "$@"' - "$WORK/quorumfs" undelete "$PWD/open/tree" >"$WORK/pid" &
    until [ -e open/tree/a1 ]; do kill -0 $!; done
    read -r pid <"$WORK/pid"
    kill -STOP "$pid"
    refute test -e open/tree/z99
    bob bash -ec 'umask 0; mv open/tree open/moved; mkdir open/tree; touch open/tree/a{1..100}'
    kill -CONT "$pid"
    wait $!
    expect 0 '^200$' grep -c . <(find open/moved -type f -uid $ANN)
}

for who in env ann; do
    for scenario in choice_of_a_snapshot an_interrupted_run_of_the_user directories_of_other_users \
        files_that_become_more_visible files_with_other_names sparse_files a_tree_that_is_swapped_during_the_run; do
        say "$who: ${scenario//_/ }"
        mkdir "$M/$who-$scenario"
        cd "$M/$who-$scenario"
        M=$PWD make_homes
        install -d -m 1777 shared
        "$scenario"
    done
done
