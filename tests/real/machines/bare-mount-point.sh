#!/usr/bin/env bash
# tier: gate
# The mount point of a system-wide set-up never takes files for the local disk, also once the machine has left.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=1
power_on_with_package
init='quorumfs init --address 10.77.0.1'
# refuses POINT
refuses() { expect 1 'not permitted|Read-only' on 1 "mkdir -p $1/volumes/db"; }

say "a mount point that cannot be guarded is refused"
on 1 'mkdir /mnt/flagless; mount -t ramfs none /mnt/flagless'
expect 1 'inside a read-only mount, or use --no-mount' on 1 "$init --mount /mnt/flagless/point"
expect 1 'accepts .chattr' on 1 "setpriv --bounding-set -linux_immutable $init"
on 1 'test ! -e /mnt/flagless/point; test ! -e /mnt/quorumfs'

say "the advice works"
on 1 "$init --no-mount"
on 1 'mkdir /mnt/flagless/point; mount -o bind,ro /mnt/flagless /mnt/flagless'
on 1 "$init --mount /mnt/flagless/point; mkdir /mnt/flagless/point/volumes; $init --no-mount"
refuses /mnt/flagless/point
on 1 "$init --mount /mnt/quorumfs; test -d /mnt/quorumfs/volumes"

say "the guard outlasts the removal of the package, and leave"
on 1 'quorumfs service suspend'
refuses /mnt/quorumfs
on 1 'quorumfs service resume; test -d /mnt/quorumfs/volumes; quorumfs leave --force'
refuses /mnt/quorumfs
on 1 'chattr -i /mnt/quorumfs && rmdir /mnt/quorumfs'
