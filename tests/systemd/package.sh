# shellcheck shell=bash disable=SC2016
# package.sh - removes and purges the package on a member. cluster.sh sources it on a healthy cluster of host1 to host3.

say "removing the package warns, and leaves nothing that fails at boot"
on 3 "sed -i 's/_netdev,nowait/&,noatime/' /etc/fstab"
expect 0 "still a member of its cluster, as node 3" on 3 "dpkg -r quorumfs"
on 3 "test -f /var/lib/quorumfs/meta"
expect 1 "not permitted" on 3 "mkdir -p /mnt/quorumfs/volumes"
expect 1 "^0$" on 3 "grep -c quorumfs /etc/fstab"
power_off 3
boot 3
expect 1 "^0$" on 3 "systemctl --failed --no-legend | grep -c quorumfs"

say "installing it again resumes, also after a purge"
on 3 "dpkg -i new.deb >/dev/null; grep -x shared /mnt/quorumfs/file; grep nowait,noatime /etc/fstab"
healthy 3
on 2 "dpkg --purge quorumfs >/dev/null; test ! -e /etc/quorumfs/node.conf"
on 2 "dpkg -i new.deb >/dev/null; grep -x shared /mnt/quorumfs/file; systemctl is-enabled quorumfs"
healthy 2
serves_http 2
on 2 "test -f /data/quorumfs/meta; test ! -e /var/lib/quorumfs/meta"

say "an upgrade fails if the node would not start again or does not, and obeys policy-rc.d"
pid=$(on 3 "systemctl show -P MainPID quorumfs")
expect 1 "nothing was restarted" on 3 "echo HTPP=x >>/etc/quorumfs/node.conf; dpkg -i new.deb"
on 3 "sed -i /HTPP/d /etc/quorumfs/node.conf; printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d"
expect 0 "^$pid$" on 3 "dpkg -i new.deb; rm /usr/sbin/policy-rc.d; systemctl show -P MainPID quorumfs"
drop_in=/run/systemd/system/quorumfs.service.d/fail.conf
on 3 "printf '[Service]\nExecStartPre=/bin/false\n' | install -Dm 644 /dev/stdin $drop_in"
expect 1 "quorumfs.service is not running" on 3 "dpkg -i new.deb"
expect 0 "^active$" on 3 "rm $drop_in; dpkg --configure quorumfs; systemctl is-active quorumfs"
healthy 3

say "a machine switches to the portable archive and back"
mkdir "$WORK/host3/srv/archive"
tar -xf "$CACHE/new.tar.gz" -C "$WORK/host3/srv/archive" --strip-components=1
expect 1 "hide the Debian package" on 3 "archive/install"
expect 0 "^shared$" on 3 "dpkg -r quorumfs; archive/install; cat /mnt/quorumfs/file"
healthy 3
expect 0 "hides this package" on 3 "dpkg -i new.deb"
expect 0 "^shared$" on 3 "/usr/local/libexec/quorumfs/install --uninstall; cat /mnt/quorumfs/file"
power_off 3
boot 3
healthy 3
on 3 "systemctl is-active quorumfs quorumfs-mounts; grep -x shared /mnt/quorumfs/file; test ! -e /usr/local/bin/quorumfs"
