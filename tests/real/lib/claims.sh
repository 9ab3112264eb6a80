# shellcheck shell=bash
# claims.sh - what the fixture of claims and its test share. The cluster has a fixed path, because the fixture records it.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
sandbox
cd "$WORK" || exit
D=/run/cluster
C=$D
M=$D/mnt
install -D "$TOP/tests/real/volumes/fake_kubectl.py" bin/kubectl
PATH=$WORK/bin:$PATH

provision() { q provisioner "$M/claims" --once "$@"; }

# add_claim NAME UID ACCESS_MODE
add_claim() {
    kubectl - create -f - <<J
{"kind": "PersistentVolumeClaim",
 "metadata": {"name": "$1", "uid": "$2", "namespace": "shop",
              "annotations": {"volume.kubernetes.io/storage-provisioner": "quorumfs/volumes"}},
 "spec": {"accessModes": ["$3"], "storageClassName": "quorumfs", "resources": {"requests": {"storage": "1Mi"}}}}
J
}

add_claims() {
    local name
    for name in "$@"; do add_claim "$name" "$name" ReadWriteOnce; done
}

# write_sparse FILE skips the last three bytes of each KiB.
write_sparse() {
    python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT, 0o644)
for i in range(256): os.pwrite(fd, bytes([i]) * 1021, i * 1024)' "$1"
}
