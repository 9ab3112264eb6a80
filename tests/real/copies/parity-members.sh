#!/usr/bin/env bash
# limit: 600
# The code follows a cluster with data disks and a witness, as machines join, die, are replaced and leave.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
# shellcheck source=tests/real/lib/page.sh
. "$TOP/tests/real/lib/page.sh"
machine=node,size=64M,store=100M
make_cluster --by-hand $machine $machine $machine witness
q copies -C "$C" 2 --repair-after 5s
put_files files 48
umount "$M"
parity on --after 0s
coded 2 2
takes 0 4
end 1
run_node 1 --store "$D/store1.1" --http 127.0.0.1:7180
healthy
q transfer -C "$C" 1
until_ok 30 has_metric 127.0.0.1:7180 "parity_saved_bytes.* $((24 * MIB))"
page_shows 127.0.0.1:7180 "#copies" "Parity: 2\+1\. 48.* is coded, which saves 24"

say "the code grows with a new machine"
start_spare 5 $machine
q member add -C "$C" "5=$(addr 5)"
coded 3 2
takes 64 1 2 3 5
q member ok-to-stop -C "$C" 1 4 --wait 60s
expect 1 "4[78][.0-9]*M of file data would have no reachable copy" q member ok-to-stop -C "$C" 1 2

say "without two machines, neither is given up"
end 1
end 2
await "bytes_by_copies[0] > 0"
expect 1 "node 1 .*does not answer, and stays a member" q member remove -C "$C" 1
run_node 2 --store "$D/store2.1"

say "a dead machine is replaced without a spare"
advises repair-stuck "Each column needs a machine of its own"
expect 0 "No further data is coded until node 1 " parity on --dry-run
start_spare 6 $machine
q member replace -C "$C" 1 "6=$(addr 6)"
coded 3 2
takes 64 2 3 5 6
resolved repair-stuck

say "the code shrinks before a removal"
expect 0 "^parity +3\+1 +2\+1$" q member remove -C "$C" 2 --dry-run
q member remove -C "$C" 2
end 2
end 3
intact files
run_node 3 --store "$D/store3.1"
coded 2 2

say "the data returns to copies"
parity off
await "parity['coded_bytes'] == parity['pending_bytes'] == 0"
takes 96 3 5 6
end 5
intact files
