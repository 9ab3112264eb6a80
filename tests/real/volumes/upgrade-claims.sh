#!/usr/bin/env bash
# tier: gate
# The provisioner takes over the claims that 0.6.0 has written, and the leader merges a file of 0.6.0 across its tiny holes.
# shellcheck source=tests/real/lib/claims.sh
. "$TOP/tests/real/lib/claims.sh"
tar -xf "$TOP/tests/fixtures/claims-0.6.0.tar.xz" -C /run
mv /run/kubernetes.json .
up
removed=$M/claims/.removed
compgen -G "$removed/pvc-empty.*"
provision
expect 0 '^bound$' cat "$M/claims/pvc-bound/file"
expect 0 '^deleted$' cat "$removed"/pvc-deleted.*/file
refute compgen -G "$removed/pvc-empty.*"
expect 0 ReadWriteOncePod kubectl - get event -A

say "the old PersistentVolume has got the finalizer"
kubectl - delete pv pvc-bound
kubectl - delete pvc bound
provision
expect 0 '^bound$' cat "$removed"/pvc-bound.*/file

say "tiny holes are filled"
is_merged() { [ "$(field 1 defrag_bytes)" = $((256 * 1024 - 3)) ] || ! sleep 1; }
until_ok 90 is_merged
write_sparse expected
for file in "$M/sparse" "$M"/.snapshots/weekly*/sparse; do cmp expected "$file"; done
down
