#!/usr/bin/env bash
# limit: 900
# A volume with --parity fits on a standby that could not hold its copies, without any command there.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
on home snapshot schedule --off
on home volume create /films --parity
for machine in vault{,2,3}; do filesystem "$WORK/$machine" 400M; done
site vault init --standby "$(token home)"
for n in 2 3; do site vault$n join "$(on vault token create)"; done
C=$WORK/vault
healthy
head -c 10M /dev/urandom >film
for n in {1..34}; do dd if=film of="home/mnt/films/$n" bs=1M conv=fsync status=none; done
on home snapshot create
# The transfer stops whenever it outruns the coding.
until_ok 90 on vault standby sync
on vault parity --json | jq -e '.coded_bytes > 0'
for n in 1 34; do cmp film "vault/mnt/latest/films/$n"; done
