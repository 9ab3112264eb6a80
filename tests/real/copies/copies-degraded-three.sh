#!/usr/bin/env bash
# limit: 400
# One of three machines with full copies loses its store. It acts as a witness, so that another machine can still fail.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node,size=128M node,size=128M node,size=56M,store=128M
q copies auto -C "$C"
q transfer 3 -C "$C"
put_files old 48

say "the leader's store is unmounted"
mkdir medium
mount --bind "$D/store3.1" medium
umount --lazy "$D/store3.1"
reports() { q status --check -C "$C" | grep -q "$1"; }
until_ok 30 reports "node 3 cannot use the disk"
put_files new 20

say "another machine fails"
q member ok-to-stop 1 -C "$C" --wait 60s || die "$(q status -C "$C")"
end 1
put_files outage 4
intact old

say "both return, and the data regains its copies"
run_node 1
mount --bind medium "$D/store3.1"
placed 3
healthy
(($(du -smc medium "$D/n3" | tail -1 | cut -f1) >= 72)) || die "node 3 lacks data"
intact new
intact outage
