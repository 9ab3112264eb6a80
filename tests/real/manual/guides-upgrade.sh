#!/usr/bin/env bash
# limit: 400
# release: 0.14.0
# The rolling upgrade of UPGRADING.md works as written. A script stands in for apt; tests/systemd installs the real package.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=4
power_on_with_release "$("$TOP/tests/real/old/build.sh" 0.14.0)"
install /dev/stdin /usr/sbin/apt <<S
#!/bin/sh -e
sh $WORK/preinst upgrade
install $QFS /usr/bin/quorumfs
systemctl restart quorumfs
sh $TOP/packaging/upgrade-mounts
S
form_cluster
on 4 "quorumfs join $(on 1 "quorumfs token create --role read-write")"
on 1 "echo kept >/mnt/quorumfs/file"

expect 0 '"format_level": "0.14.0"' on 1 "$(manual_example UPGRADING 'Check the floor')"
export -f on deadline
python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/UPGRADING.md"
for n in 1 2 3 4; do
    expect 0 '"upgrades": 1' on $n "grep -x kept /mnt/quorumfs/file; quorumfs stats --json /mnt/quorumfs"
done
