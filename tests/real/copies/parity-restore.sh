#!/usr/bin/env bash
# limit: 900
# An archive that does not fit in copies can be restored once parity is on.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
machine=node,size=160M
tuning=(--segment 1M --checkpoint 4M --trail 1M)
make_cluster --by-hand $machine $machine $machine $machine $machine
q copies -C "$C" 3
mkdir files
head -c 370M /dev/urandom | split -b 10M - files/
tar --format=posix -cf files.tar files
expect 1 "nothing was restored, because the files do not fit" q restore -C "$C" files.tar
parity on
expect 0 "parity adds about" q restore -C "$C" files.tar
diff -r files "$M/files"
