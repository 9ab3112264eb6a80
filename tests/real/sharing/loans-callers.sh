#!/usr/bin/env bash
# limit: 300
# Lent names stay exact for callers in a container, for a mount in a container, and on an ordinary user's mounts.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
# shellcheck source=tests/real/lib/cache.sh
. "$TOP/tests/real/lib/cache.sh"
CONTAINER=(unshare --pid --fork --mount-proc)
VERIFY=(verify --time 3s --only quiet)
mount_twice -o rw

say "callers in a container get names"
"${CONTAINER[@]}" "$QFS" "${VERIFY[@]}" "$MOUNT_A" "$MOUNT_B"
(($(M=$MOUNT_B stat_of lent_names) > 0)) || die "no name was lent"

say "a mount in a container lends nothing to the callers that it cannot see"
mkdir "$WORK/shared"
mount -t tmpfs --make-shared none "$WORK/shared"
M=$WORK/shared/mnt
mkdir "$M"
"${CONTAINER[@]}" --kill-child --propagation unchanged "$QFS" mount -f "$D" "$M" &
contained=$!
until_ok 30 mountpoint "$M"
q "${VERIFY[@]}" "$MOUNT_A" "$M"
equal "$(stat_of lent_names)" 0
umount "$M"
wait $contained
unmount_both
down

say "an ordinary user's mounts lend names"
mkdir "$WORK/home" "$WORK/dev"
cp "$QFS" "$TOP"/tests/real/sharing/{harness,loans}.py "$WORK/home"
chown 65534:65534 "$WORK/home"
mount -t tmpfs none "$WORK/dev"
mknod -m 666 "$WORK/dev/fuse" c 10 229
cat >"$WORK/home/run" <<'END'
export WORK=/mnt QFS=/mnt/quorumfs CLUSTER=/mnt/c MOUNT_A=/mnt/c/mnt MOUNT_B=/mnt/b
cd /mnt
mkdir b
trap 'fusermount3 -uz b; $QFS down --dir c' EXIT
$QFS up --dir c
$QFS mount c b
python3 -B -m unittest -v loans.Visibility
END
# shellcheck disable=SC2016
unshare --mount sh -ec 'mount --bind "$0/dev/fuse" /dev/fuse; mount --bind "$0/home" /mnt
    exec setpriv --reuid 65534 --regid 65534 --clear-groups bash -e /mnt/run' "$WORK"
