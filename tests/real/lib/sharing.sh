# shellcheck shell=bash
# Sourced by the sharing cases, after lib.sh.
export MOUNT_A=$WORK/a MOUNT_B=$WORK/b CLUSTER=$D MOUNT_OPTIONS

# mount_twice [OPTION...] starts a cluster and mounts it at MOUNT_A and MOUNT_B.
mount_twice() {
    up --no-mount
    for side in a b; do
        mkdir -p "$WORK/$side"
        mount_at "$@" --pidfile "$WORK/$side.pid" --log "$D/log/mount-$side" "$D" "$WORK/$side"
    done
}

# run_python NAME... runs modules or classes of this folder.
run_python() { PYTHONPATH=$TOP/tests/real/sharing:$PYTHONPATH /usr/bin/python3 -B -m unittest -v "$@"; }

unmount_both() {
    replayed "$MOUNT_A" "$MOUNT_B"
    umount "$MOUNT_A" "$MOUNT_B"
}
