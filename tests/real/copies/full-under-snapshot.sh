#!/usr/bin/env bash
# limit: 300
# tier: gate
# Under a snapshot, emptying a file or removing one of its names enlarges the metadata. While another program keeps the
# disk full, such changes are refused before they stop the log. Changes that can free space still work.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M
python3 -c 'import os, sys
for i in range(1000): os.mknod(f"{sys.argv[1]}/f{i}")' "$M"
for name in {linked,single}{1..20} growing; do echo data >"$M/$name"; done
for n in {1..20}; do ln "$M/linked$n" "$M/link$n"; done
setfattr -n user.note -v text "$M"/single*
mkdir "$M/closed"
touch "$M"/closed/{1..300}
q snapshot create -C "$C" before
chmod go= "$M"/closed/*
for name in growing new; do echo data >>"$M/$name"; done

# A full node deletes the twin of its checkpoint. If the metadata grew meanwhile, the node could take that space for
# larger checkpoints before the other program does, and would rightly accept more changes.
has_no_twin() { touch -c "$M"/new{,,,}{,,,} && ! compgen -G "$D/n1/twin-*" >/dev/null; }
take_free_space 1
until_ok 60 has_no_twin
take_free_space 1
while sleep 0.1; do take_free_space 1; done &
expect 1 "No space left" within 60 truncate -c -s 0 "$M"/f*
# The metadata can shrink a little after a refusal, so a change that succeeds is repeated on the next file.
n=1
until_refused() {
    for (( ; n < 20; n++)); do
        within 10 "${@:1:$#-1}" "${!#}$n" || return
    done
}
expect 1 "No space left" until_refused cp /dev/null "$M/single"
expect 1 "No space left" until_refused setfattr -x user.note "$M/single"
expect 1 "No space left" until_refused rm "$M/link"
expect 1 "delete files or snapshots" until_refused "$QFS" kv -C "$C" delete link
expect 1 "delete files or snapshots" until_refused sh -c "echo then delete \$0 | '$QFS' kv -C '$C' txn" link
within 10 truncate -s 0 "$M/growing" "$M/new"
within 10 rm "$M/single20"
within 60 rm -r "$M/closed"
other() { (cd "$M/.snapshots/before" && setpriv --reuid 2001 --regid 2001 --clear-groups "$@"); }
expect 1 "Permission denied" other cat closed/300
other cat single20

q snapshot delete -C "$C" before
within 10 rm "$M/link20"
within 10 truncate -c -s 0 "$M"/f99*
kill $!
