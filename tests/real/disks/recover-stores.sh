#!/usr/bin/env bash
# limit: 300
# `recover` with a survivor whose newest entries were never committed, with a target whose data fits only in its store,
# and with a store that is absent.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
store="$WORK/store 1"
store_has() { [ "$(du -sk "$store" | cut -f1)" -ge "$1" ]; }
put_values() { for i in $(seq "$1" "$2"); do q kv -C "$C" --timeout 60s put "v$i" @value; done; }
has_values() { for i in $(seq "$1"); do q kv -C "$C" --timeout 60s get "v$i" | cmp - value; done; }
copy_from() { q recover --from-survivor "$D/n$1" --copy-to "$D/n1" "${@:2}"; }
recover() { q recover --from-survivor "$D/n1" --address "$(addr 1)" "$@"; }
head -c 1000000 /dev/urandom >value
mkdir medium "$store"
mount -t tmpfs -o size=64M none medium
mount --bind medium "$store"
disk 1 8M

say "a leader is left with entries that the others replace"
members=$C
run_node 1 --cluster "$members" --new --store "$store"
run_node 2 --cluster "$members" --new
node 3 --cluster "$members" --new --segment 256K --election 30s
healthy
q transfer -C "$C" 3 >/dev/null
mount_cluster "$M"
files=()
for i in $(seq 8); do exec {fd}>"$M/f$i" && files+=("$fd"); done
for n in 1 2; do end $n; done
for fd in "${files[@]}"; do
    yes "uncommitted $fd" | head -c 100000 >wrong
    dd if=wrong bs=100000 status=none 1>&"$fd" 2>/dev/null &
    until_ok 20 grep -rq "uncommitted $fd" "$D/n3"
done
end 3
kill_for_good "$(cat mnt.pid)"
for fd in "${files[@]}"; do exec {fd}>&-; done
C=$(addr 1),$(addr 2)
run_node 1 --store "$store"
run_node 2
put_values 1 1
reused=$(field "$(leader)" commit)
put_values 2 10
q transfer -C "$C" 1 >/dev/null
until_ok 60 store_has 8000
for n in 2 1; do end $n; done
rm "$store"/pay-*

say "--copy-to takes no uncommitted entry, with or without the survivor's log"
expect 0 "lacks nothing that the other directories have" copy_from 3 --yes
(($(sed -n 's/.*n3: node 3 .*entries up to \([0-9]*\).*/\1/p' <<<"$said") >= reused)) || die "no index was reused: $said"
shred -n 0 -z -x "$D/n3/meta"
expect 0 "lacks nothing that the other directories have" copy_from 3 --yes
expect 0 "all its segments are searched" echo "$said"

say "--copy-to writes to the store"
chown nobody "$store"
before=$(cat "$store"/* "$D/n1/stores" | cksum)
expect 1 "will be copied" copy_from 2
[ "$before" = "$(cat "$store"/* "$D/n1/stores" | cksum)" ] || die "the store was changed without --yes"
expect 0 "was copied" copy_from 2 --yes
store_has 7000 || die "the data is not in the store"
[ -z "$(find "$store" ! -user nobody)" ] || die "the node could not open: $(find "$store" ! -user nobody)"
expect 0 "lacks nothing" copy_from 2 --yes
refute grep -q "also lacks" <<<"$said"

say "so does a recovery from several survivors, and its command to start the node names the store"
rm "$store"/pay-*
expect 0 "was copied from the other survivors" recover --from-survivor "$D/n2" --yes
expect 0 "^  quorumfs node --id 1 --data $D/n1 --listen $(addr 1) --store '$store' --plaintext$" echo "$said"
C=$(addr 1)
run_node 1 --store "$store"
has_values 10
put_values 11 12
end 1

say "a store that is absent during the recovery gives its data back later"
umount "$store"
expect 1 "the store $store is missing.*Mount it" recover
expect 0 "^  v1 " echo "$said"
expect 0 "--store '$store' --plaintext$" recover --yes
[ -z "$(ls -A "$store")" ] || die "the mount point was written to"
mount -o remount,size=64M "$D/n1" # The node sets space aside for the data that it lacks.
run_node 1 --store "$store"
put_values 13 13
expect 1 "Input/output error" q kv -C "$C" get v1
mount --bind medium "$store"
until_ok 60 q status -C "$C" --check
has_values 13
end 1
run_node 1 --store "$store"
has_values 13
