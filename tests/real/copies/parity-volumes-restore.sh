#!/usr/bin/env bash
# limit: 900
# A backup of a volume with --parity fits on new disks that could not hold its copies, without any further command.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
cd "$WORK"
mkdir files
head -c 190M /dev/urandom | split -b 10M - files/
q up --dir "$WORK/source" --nodes 1 --no-mount >/dev/null
teardown() { q down --dir "$WORK/source"; }
tar -C files -cf files.tar .
expect 0 "cannot code yet" q volume create -C "$WORK/source" /films --parity
expect 0 "parity: on for volumes.*cannot code yet" q status -C "$WORK/source"
q restore -q -C "$WORK/source" --to /films files.tar
q backup -q -C "$WORK/source" films.tar
rm files.tar

machine=node,size=160M
tuning=(--segment 1M --checkpoint 4M --trail 1M)
make_cluster --by-hand $machine $machine $machine
q restore -C "$C" "$WORK/films.tar"
holds "parity['scope'] == 'volumes' and parity['coded_bytes'] > 0"
diff -r "$WORK/files" "$M/films"
