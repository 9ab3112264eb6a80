#!/usr/bin/env bash
# tier: gate
# limit: 300
# Five machines code their files in 3+2 columns, which frees the disks, and give back every byte without two of them.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node node node node node
q copies -C "$C" 3
put_files files 24
for size in 1 63 64 1023 3073 70001; do head -c $size /dev/urandom | tee "files/small$size" >"$M/files/small$size"; done
put_files later 3
umount "$M"

expect 0 "majority is lost, at most 2 machines are left, and no old file" parity on --after 0s
grep -Eq "^used on all disks +81[.0-9]*M +45[.0-9]*M$" <<<"$said"
coded 3 3
takes 45 1 2 3 4 5
expect 0 "^parity: on, with 3 data columns and 2 parity columns" q status -C "$C"

q member ok-to-stop -C "$C" 1 4 --wait 60s
end 1
end 4
intact files
intact later
await "survives == bytes_by_copies[0] == 0"
