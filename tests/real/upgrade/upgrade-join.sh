#!/usr/bin/env bash
# limit: 300
# tier: gate
# Two machines finish the `join` that release 0.8.0 began, with the same identities, although their tokens have expired.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
use_fixture_sites
tar -xf "$TOP/tests/fixtures/join-0.8.0.tar.xz"
shift_clock $(($(cat written) + 7200 - $(date +%s)))
C=$SITES/home
sha256sum ./*/tls/*.pem >identities
on home up
seats_are home "1:voter 2:learner"

for stage in member enrolled; do
    say "from the stage $stage"
    grep -qx "stage $stage" $stage/machine
    expect 1 "interrupted; repeat .quorumfs join" on $stage up
    on $stage join "$(<$stage.token)"
    listing $stage/mnt | diff listing -
done
healthy "$C"
seats_are home "1:voter 2:voter 3:voter"
sha256sum --check --quiet identities
is_upgraded() { [ "$(field "$1" format_level)" = "$(field "$1" format_supported)" ]; }
until_ok 60 is_upgraded 3

say "the two serve without the first machine"
on home down
on member kv get file | cmp - <(seq 20000)
echo new >member/mnt/new
grep -qx new enrolled/mnt/new
# A mount takes longer to stop without a quorum.
umount member/mnt enrolled/mnt
