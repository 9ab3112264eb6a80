#!/usr/bin/env bash
# limit: 300
# writeback: yes
# A tree that fits its owner's quota can be restored and rolled back, even if the quota has no byte to spare.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
. "$TOP/tests/real/lib/quotas.sh"
isolate
up --nodes 1
mkdir /run/homes
mount --bind "$M" /run/homes
make_homes
cd /run/homes
install "$QFS" /run/program
rewrite() { for f in a b; do head -c 1M /dev/urandom | ann tee ann/work/$f >/dev/null; done; }
roll_back() { q undelete --replace --from good "$M/ann"; }
is_restored() { diff -r .snapshots/good/ann ann; }
# The limit on retained data would apply whenever this machine's own disk is 80% full.
set_limit() { quota set "$@" --retained 0; }
ann mkdir ann/work
rewrite
ann ln ann/work/a ann/work/twin
q snapshot create -C "$C" good
set_limit $ANN --size 2M

say "undelete needs no space for its marks"
for command in q "ann /run/program"; do
    rm -r ann/work
    $command undelete --from good ann/work
    is_restored
    matches_find $ANN
done
expect 1 'quota exceeded' ann setfattr -n user.quorumfs.unfinished -v "$(printf %0300d 1)" ann

say "a rollback removes the files first if a quota cannot hold both versions"
for limit in "$ANN --size 2M" "$ANN --files 5" "--group $ANN --size 2500K" "--default --size 2M"; do
    read -ra words <<<"$limit"
    set_limit "${words[@]}"
    rewrite
    roll_back
    is_restored
    matches_find $ANN
    quota unset "${words[@]:0:${#words[@]}-2}"
done

say "it keeps them if the result would not fit either"
rewrite
cp -r ann "$WORK/before"
set_limit $ANN --size 1M
expect 1 'quota exceeded.*raise the limit' roll_back
diff -r "$WORK/before" ann
set_limit $ANN --size 2M
roll_back
is_restored
cd "$WORK"
umount /run/homes
