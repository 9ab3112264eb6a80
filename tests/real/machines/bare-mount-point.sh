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
on 1 "$init --mount /mnt/first"

say "a changed mount point is guarded too"
expect 1 'with --no-mount, and then with the new --mount' on 1 "$init --mount /mnt/quorumfs"
on 1 "$init --no-mount; $init --mount /mnt/quorumfs; test -d /mnt/quorumfs/volumes"
refuses /mnt/first

say "the guard outlasts the removal of the package, and leave"
on 1 'quorumfs service suspend'
refuses /mnt/quorumfs
on 1 'quorumfs service resume; test -d /mnt/quorumfs/volumes'
expect 0 'run .chattr -i /mnt/quorumfs.' on 1 'quorumfs leave --force'
refuses /mnt/quorumfs
on 1 'chattr -i /mnt/quorumfs && rmdir /mnt/quorumfs'

say "a service's mount point is covered again if a late disk hides its first cover"
mkdir stub
printf '#!/bin/sh\necho Environment=MOUNTPOINT=/mnt/late/db\n' | install /dev/stdin stub/systemctl
cover="env PATH=$PWD/stub /usr/bin/quorumfs service contend --cover db"
on 1 "mkdir -p /mnt/late/db; $cover; mount -t tmpfs none /mnt/late; mkdir /mnt/late/db; $cover"
expect 1 'No space' on 1 'touch /mnt/late/db/file'
