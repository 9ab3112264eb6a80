#!/usr/bin/env bash
# release: 0.9.0
# A laptop that 0.9.0 has set up gains -o quickstat by the printed steps, without an unmount. When its network then drops all
# packets, df returns, and the mount process exits without the cluster.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
install "$("$TOP/tests/real/old/build.sh" 0.9.0)" program
./program init --dir m1 --address "$(addr 1)" --no-mount >/dev/null
./program join "$(q token create -C m1 --role read-write)" --dir laptop --writeback
echo text >laptop/mnt/file
process=$(<laptop/mnt.pid)

install "$QFS" program
expect 0 "run .quorumfs mount --upgrade $WORK/laptop/mnt., and repeat" q join --dir laptop
q mount --upgrade laptop/mnt
expect 0 "mounted at" q join --dir laptop
refute grep warning <<<"$said"
[ "$(<laptop/mnt.pid)" = "$process" ] || die "the mount was restarted"
echo more >>laptop/mnt/file
sync laptop/mnt/file

ip link set lo down
expect 0 " [1-9][0-9]* +[0-9]+% $WORK/laptop/mnt" within 6 df laptop/mnt
within 3 umount laptop/mnt
until_ok 5 flock -n laptop/mnt.pid true
ip link set lo up
