#!/usr/bin/env bash
# Without any `parity` command, three machines take far more films than fit in copies. Everything that df offers on the
# way can be written, also while earlier films are being coded.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
BLOCK=$((256 * 1024))
make_cluster --by-hand node,size=64M node,size=64M node,size=64M
q copies -C "$C" 3
q volume create -C "$C" /films --parity
offers_space() {
    blocks=$(($(available) / BLOCK))
    ((blocks > 0))
}
for ((written = 0; written * BLOCK < 100 * MIB; written += blocks)); do
    until_ok 60 offers_space
    dd if=/dev/urandom of="$M/films/$written" bs=$BLOCK count="$blocks" oflag=sync status=none
done
