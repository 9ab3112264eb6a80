#!/usr/bin/env bash
# limit: 300
# writeback: yes
# Commands that would omit kept pages warn, those that would lose them refuse, and a rollback discards them.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/mapped.sh"
make_cluster node node node
keeper=$WORK/m2/mnt
q volume create "$M/v"
mkdir "$M/v/app" "$M/elsewhere"
limit() { q volume set "$M/v" --size "$1"; }
# from_afar ARGUMENT... runs quorumfs where the second machine's mount does not exist.
# shellcheck disable=SC2016
from_afar() { unshare -m sh -c 'umount -cl "$0" && exec "$@"' "$keeper" "$QFS" "$@"; }
q snapshot schedule -C "$C" --off
limit 4K
store_mapped "$keeper/v/app/table"

say "status follows a rename on another machine"
mv "$M/v/app/table" "$M/v/rotated"
expect 0 'keeps 64.* /v/rotated' q status -C "$C"
mv "$M/v/rotated" "$M/v/app/table"

say "copies name the file"
expect 0 'snapshot lacks .* /v/app/table, .* host2:' q snapshot create -C "$C" during
expect 0 'backup lacks .* /v/app/table' q backup -C "$C" --quiet all.tar
expect 0 '^$' q backup -C "$C:/elsewhere" --quiet part.tar
q snapshot schedule -C "$C" --every 1m --keep 1
until_ok 10 grep -r 'scheduled snapshot lacks .* /v/app/table, .* host2:' m{1,2,3}/log
q snapshot schedule -C "$C" --off

say "only the machine with the pages must keep running"
q member ok-to-stop -C "$C" 3 --wait 60s
expect 1 "not ok to stop: the mount host2:" q member ok-to-stop -C "$C" 2
expect 1 "$keeper keeps 64" q down --dir m2
expect 1 "$keeper keeps 64" q leave --dir m2
expect 1 "$keeper keeps 64" q leave --dir m2 --dry-run
has_stores "$keeper/v/app/table"

say "a rollback replaces the file, although the cluster has the same version as the snapshot"
q undelete -C "$C" --replace --from during "$M/v/app"
q member ok-to-stop -C "$C" 2 --wait 10s
limit 1M
for mount in "$keeper" "$M"; do head -c 64K /dev/zero | cmp - "$mount/v/app/table"; done

say "the space that a rollback frees does not let the pages in, although a reader keeps asking for them"
touch "$M"/v/app/{1..200}
q snapshot create -C "$C" good
rm "$M"/v/app/{1..200}
head -c 1M /dev/zero >"$M/v/app/log"
sync "$M/v/app/log"
store_mapped "$keeper/v/app/table"
expect 1 'quota exceeded' cat "$M/v/app/table"
until cat "$M/v/app/table" &>/dev/null; do :; done &
q undelete -C "$C" --replace --from good "$M/v/app"
wait $!
head -c 64K /dev/zero | cmp - "$keeper/v/app/table"

say "the dirty pages of a program on another machine do not undo a rollback"
hold_mapped "$keeper/v/live"
q snapshot create -C "$C" clean
expect 0 'saved the present state' from_afar undelete -C "$C" --replace --from clean "$M/v/live"
refute grep confirmed <<<"$said"
release_mapped
head -c 64K /dev/zero | cmp - "$M/v/live"
undo=$(grep -om1 'replaced-[0-9-]*' <<<"$said")
has_stores "$M/v/.snapshots/$undo/live"

say "a rollback names a mount that does not reply"
kill -STOP "$(<m2/mnt.pid)"
expect 0 'mount host2:.* has not confirmed' q undelete -C "$C" --replace --from clean "$M/elsewhere"
kill -CONT "$(<m2/mnt.pid)"

say "down stores them"
hold_mapped "$keeper/v/live"
q down --dir m2
release_mapped
has_stores "$M/v/live"
q up --dir m2
q member ok-to-stop -C "$C" 2 --wait 60s

say "the machine stops once the quota is raised"
limit 4K
hold_mapped "$keeper/v/saved"
expect 1 "keeps refused data" from_afar member ok-to-stop -C "$C" 2
release_mapped
expect 1 "raise the quota" q down --dir m2
limit 1M
q down --dir m2
has_stores "$M/v/saved"

say "--force gives the pages up, and the file is readable at once"
q up --dir m2
limit 4K
store_mapped "$keeper/v/lost"
expect 1 "lost changes" q down --dir m2 --force
head -c 64K /dev/zero | cmp - "$M/v/lost"
