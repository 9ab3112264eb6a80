#!/usr/bin/env bash
# limit: 400
# tier: long
# The two commands on machines that have the package's files: the service runs as the node's user, starts at boot, and
# ends with `leave`.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
power_on_with_package
on 1 "quorumfs init >/dev/null"
token=$(on 1 "quorumfs token create --standby")
on 2 "umask 077; quorumfs init --standby $token; quorumfs standby set --rate 10M"

arrives() {
    on 1 "echo $1 >/mnt/quorumfs/file; quorumfs snapshot create; quorumfs standby sync"
    on 2 "setpriv --reuid 65534 grep -x $1 /mnt/quorumfs/latest/file"
}
has_service() { pgrep --ns "$(cat host2.pid)" --nslist net --full "standby run" "$@"; }
arrives first
has_service --uid "$(on 2 "id -u quorumfs")"
on 2 "umount -c /mnt/quorumfs; systemctl stop quorumfs.service"
on 2 "test -e /etc/quorumfs.enabled; systemctl start quorumfs.service; mount -a"
arrives second
on 2 "quorumfs leave --force; rm /etc/quorumfs/machine; chown -R 4242 /var/lib/quorumfs/."
on 2 "quorumfs init --adopt --standby $(on 1 "quorumfs token create --standby")"
arrives adopted
on 2 "grep -qx first /mnt/quorumfs/copy-*/file"
on 2 "quorumfs standby verify; quorumfs leave --force; test ! -e /etc/quorumfs/tls"
refute has_service
