#!/usr/bin/env bash
# writeback: yes
# limit: 400
# Eight processes move directories and change their modes. No call fails with ESTALE or waits for a timer, whether or not the
# mount may open inodes by file handle.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/cache.sh
. "$TOP/tests/real/lib/cache.sh"
pairs() { python3 "$TOP/tests/real/fs/call_pairs.py" "$@"; }
mkdir "$D"
mount -t tmpfs none "$D"
up --nodes 1 --no-mount
mkdir -p "$M"
for privilege in + -; do
    say "${privilege}dac_read_search"
    setpriv --bounding-set "${privilege}dac_read_search" "$QFS" mount -o "${MOUNT_OPTIONS:-rw}" "$D" "$M"
    mkdir "$M/$privilege"
    pairs prepare "$M/$privilege"
    pairs mix "$M/$privilege" "$(sized 150 1500)" move-directory exchange exchange chmod
    [ $privilege = + ] || (($(stat_of attribute_checks) < $(sized 20 200))) || die "local changes have needed inspectors"
    umount "$M"
done
down
