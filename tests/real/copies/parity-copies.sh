#!/usr/bin/env bash
# limit: 600
# The previews of `copies` count the data that parity is going to code, and a change that fits only as columns finishes.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=44M node,size=44M node,size=44M node,size=44M
q copies -C "$C" 2
parity on --columns 2
put_files files 58
placed 2
holds "parity['coded_bytes'] == 0"

say "three copies fit only as columns, and the data is too young for those"
expect 1 "does not fit in 4 copies" q copies -C "$C" 4
expect 0 "^used on all disks +116\.0M +116\.0M$" q copies -C "$C" 3 --dry-run
q copies -C "$C" 3
await "short_bytes == moving_bytes == parity['pending_bytes'] == 0 and parity['coded_bytes'] > 0"
put_files more 2

say "the preview counts the data that is about to be coded"
rm -r "$M/more"
parity on --after 0s
q copies -C "$C" 1
await "moving_bytes == parity['coded_bytes'] == 0"
expect 0 "^used on all disks +[.0-9]+M +87\.0M$" q copies -C "$C" 2 --dry-run
q copies -C "$C" 2
coded 2 2
takes 87 1 2 3 4
end 1
intact files
