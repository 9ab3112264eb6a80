# shellcheck shell=bash
# no-mount.sh - a node without a mount. cluster.sh sources it on a healthy cluster of host1 to host3.

say "a machine drops its mount, boots and is reinstalled without it, and gets it back"
expect 0 "^not mounted" on 3 "quorumfs join --no-mount"
on 3 "sed -i 's/$/\r/' /etc/quorumfs/node.conf"
power_off 3
boot 3
healthy 3
on 3 "dpkg -r quorumfs >/dev/null; dpkg -i new.deb >/dev/null"
healthy 3
expect 1 "^0$" on 3 "cat /etc/fstab /proc/mounts | grep -c ' /mnt/quorumfs '"
eventually on 3 "grep -c :7100 /etc/quorumfs/tls/cluster | grep -x 3"
on 3 "quorumfs join --mount /mnt/quorumfs; grep -x shared /mnt/quorumfs/file"
healthy 3
