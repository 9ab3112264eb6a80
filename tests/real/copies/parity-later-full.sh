#!/usr/bin/env bash
# limit: 600
# Three machines that films have filled to the last byte get space again by the advice of `status`.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand node,size=100M node,size=100M node,size=100M
export QUORUMFS_CLUSTER=$C
q copies auto
await "copies == 3"
cd "$WORK"
put_files docs 2
put_files films 40
q snapshot create before
expect 1 "No space left" dd if=/dev/urandom of="$M/films/last" bs=1M
advises "cluster-(full|filling)" "volume create PATH --parity --dry-run"
q volume create /films --parity
await "parity['coded_bytes'] > 40 * $MIB and not moving_bytes"
put_files later 10
resolved parity-stuck
intact films
intact docs
diff -r films "$M/.snapshots/before/films"
