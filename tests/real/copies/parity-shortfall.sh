#!/usr/bin/env bash
# limit: 600
# One of five nearly full machines dies. Health does not advise its removal, the preview and the removal warn, and
# `parity` then shows the code that the data has. Deleting files, as the warning advises, restores the parity.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
machine=node,size=48M
make_cluster --by-hand $machine $machine $machine $machine $machine
q copies -C "$C" 3 --repair-after 3s
parity on --after 0s
put_files files 40
for batch in 1 2 3 4; do
    coded 3 3
    put_files spare$batch 11
done
coded 3 3

end 5
advises repair-stuck "does not fit on the others"
refute grep -q "member remove" <<<"$remedy"
expect 0 "does not fit in 2\+2 columns" q member remove -C "$C" 5 --dry-run
expect 0 "warning: .*does not fit in 2\+2 columns.* or delete files" q member remove -C "$C" 5
expect 0 "^parity: on, aiming at 2 data columns and 2 parity columns" parity
grep -q "has 3 data columns and 1 parity column" <<<"$said" || die "the present code is not shown: $said"

rm -r "$M"/spare*
coded 2 3
expect 0 "^parity: on, with 2 data columns and 2 parity columns" parity
intact files
