#!/usr/bin/env bash
# limit: 600
# Three machines with the default settings that films have filled to the last byte get space again by the advice of `status`.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster node,size=250M node,size=250M node,size=250M
export QUORUMFS_CLUSTER=$C
await "copies == 3"
cd "$WORK"
put_files docs 2
put_files films 40
q snapshot create before
expect 1 "No space left" dd if=/dev/urandom of="$M/films/last" bs=1M
advises "cluster-(full|filling)" "volume create PATH --parity --dry-run"
expect 0 "^parity +none +2\+1$" q volume create /films --parity --dry-run
q volume create /films --parity
await "parity['coded_bytes'] > 20 * $MIB"
parity on --after 0s
await "parity['coded_bytes'] > 60 * $MIB and not moving_bytes"
put_files later 10
resolved parity-stuck
intact films
intact docs
diff -r films "$M/.snapshots/before/films"
