#!/usr/bin/env bash
# `recover` copies file data to a member that has less free space than a segment of the default size.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand --no-mount node,size=12M
for _ in $(seq 30); do head -c 30000 /dev/urandom && printf DOOMEDDOOMED; done >value
for key in a b c; do q kv -C "$C" put $key @value; done
until_ok 30 sh -c "'$QFS' kv -C $C put filler @value; ls $D/n1/ckpt-0*"
end 1
cp -a "$D/n1" saved
LC_ALL=C sed -i s/DOOMED/doomed/g "$D"/n1/seg-*
run_node 1
expect 1 "Input/output error" q kv -C "$C" get a
end 1

(($(df -B1M --output=avail "$D/n1" | tail -1) < 12)) || die "the disk has too much space"
expect 0 "was copied" q recover --from-survivor saved --copy-to "$D/n1" --yes
run_node 1
for key in a b c; do q kv -C "$C" get $key | cmp - value; done
q kv -C "$C" put later yes
