#!/usr/bin/env bash
# limit: 900
# Five machines that `init` and `join` have made keep 3+2 columns while disks and machines are replaced. They then
# shrink to three. The previews give the size that results.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
machine=node,size=300M,store=300M
make_cluster $machine $machine $machine $machine $machine
foresee() {
    size=$(q "$@" -C "$C" --dry-run --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["after"]["size_bytes"])')
}
has_foreseen_size() { await "abs(size_bytes - $size) < 2**20"; }
# replace OLD NEW
replace() {
    prepare_member "$2" $machine
    as_host "host$2" join "$(q token create -C "$C" --replace "$1")" --dir "m$2" --address "$(addr "$2")" \
        --data "$D/n$2" "${member_options[@]}"
}
put_files files 90
foresee parity on
parity on --after 0s
coded 3 3
has_foreseen_size

say "a data disk is lost and replaced"
umount --lazy "$D/store2.1"
advises disk-faulty "disk replace"
filesystem "$D/store2.1" 300M
expect 0 "^holds when full +1\.3G +1\.3G$" q disk replace "$D/store2.1" --dir m2
holds "short_bytes == 0"
healthy

say "a running machine is replaced, and then two dead ones"
expect 0 "^parity +3\+2 +3\+2$" replace 3 6
holds "short_bytes == 0"
for n in 3 4 5; do halt m$n; done
expect 0 "node 4: replaced" replace 4 7
expect 0 "node 5: replaced" replace 5 8
holds "short_bytes == 0"
coded 3 3

say "no running machine goes while another is dead, but removing that one restores the parity"
halt m2
await "not member[2]['reachable']"
expect 1 "too few other storage members" q member remove -C "$C" 6 --dry-run
foresee member remove 2
q member remove -C "$C" 2
coded 2 3
has_foreseen_size

say "three machines return to copies"
expect 0 "^parity +2\+2 +none$" q leave --dir m6 --dry-run
q leave --dir m6
holds "parity['coded_bytes'] == short_bytes == 0"
expect 0 "^parity: on, but unused" parity
halt m7
intact files
