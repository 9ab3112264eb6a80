#!/usr/bin/env bash
# tier: gate
# limit: 400
# Readers on several mounts lock without commits. Their locks are listed, survive an upgrade of their mount, and exclude
# a writer.
# shellcheck source=tests/real/lib/readers.sh
. "$TOP/tests/real/lib/readers.sh"
node 1 --cluster "1=$C" --new
mkdir upgraded new
for mount in upgraded new; do mount_at --pidfile $mount.pid --log $mount.log "$C" $mount; done
touch new/file
exec 5<upgraded/file
flock --shared 5
until_ok 30 reading_is_local
refute flock --nonblock new/file true

say "a listing shows the lock under a read delegation"
until_ok 30 reading_is_local
expect 0 '^held +flock +read .* file$' q locks -C "$C"

say "a mount is upgraded with a read delegation"
until_ok 30 reading_is_local
q mount --upgrade upgraded
for mount in upgraded new; do refute flock --nonblock $mount/file true; done
until_ok 30 reading_is_local
flock --unlock 5
flock --nonblock 5
refute flock --nonblock --shared new/file true
exec 5<&-
flock --wait "$(deadline 10)" new/file true
