#!/usr/bin/env bash
# limit: 600
# Each refusal of `parity` changes nothing, and its advice helps.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
resize() { mount -o "remount,size=$2" "$D/n$1"; }
is_refused() { parity "${@:2}" --dry-run 2>&1 | grep -Eq -- "$1"; }
make_cluster --by-hand node,size=64M node,size=64M witness
expect 2 "must be on or off" parity yes
expect 2 "must be from 2 to 4 or auto" parity on --columns 5
expect 2 "applies only to .parity on" parity off --after 1d
expect 2 "needs a change" parity --dry-run

say "layouts that gain nothing"
expect 1 "witness keeps no column; add 1 machine" parity on
start_spare 4 node,size=200M
q member add -C "$C" "4=$(addr 4)"
expect 1 "gains nothing with 3 copies on 3.*quorumfs copies 2" parity on
q copies -C "$C" 1
expect 1 "gains nothing over a single copy.*quorumfs copies 2" parity on
q copies -C "$C" 2
expect 1 "differ too much in size.*smallest: node [12]" parity on
for n in 1 2; do resize $n 200M; done
until_ok 30 parity on --dry-run
expect 1 "need 4 storage members.*use --columns 2" parity on --columns 3
expect 0 "^parity: off$" parity
expect 0 "older than 7d" parity on --columns 2
expect 0 '"columns": 2' parity on --after 0s --json

say "the data fits only with parity"
for n in 1 2 4; do resize $n 44M; done
put_files files 30
coded 2 2
put_files more 30
coded 2 2
until_ok 30 is_refused "does not fit" off
expect 1 "node 1 .*stays a member.*too little free space" q member remove -C "$C" 1
expect 1 "does not fit in 3 copies" q copies -C "$C" 3
expect 1 "does not fit in 2 copies.*add [.0-9]+M to .*or delete files" parity off
holds "parity['enabled'] and parity['pending_bytes'] == 0"

say "the space for copies is added, but vanishes before they are made"
for n in 1 2 4; do resize $n 64M; done
until_ok 30 parity off --dry-run
end 4
await "not member[4]['reachable']"
parity off
for n in 1 2 4; do resize $n 44M; done
run_node 4
advises parity-stuck "Delete files"
rm -r "$M/more"
resolved parity-stuck
await "parity['coded_bytes'] == 0"
end 1
intact files
