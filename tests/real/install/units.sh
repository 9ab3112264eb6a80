#!/usr/bin/env bash
# limit: 120
# The package's units and generator order a mount after the node, without a cycle when the node's own disk is a network
# device. Nothing is started.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
command -v systemd-analyze >/dev/null || skip "this case needs systemd-analyze"
# This is the checksum that dpkg has recorded for 0.3.0.
[ "$(md5sum <"$TOP/packaging/node.conf")" = "dd4b490542cb5b84cf6cb128995f7273  -" ] ||
    die "packaging/node.conf has changed, so dpkg would stop each upgrade with a question"
mkdir units
for file in "$TOP"/packaging/systemd/*.in; do
    sed "s|@bindir@/quorumfs|$QFS|; s|@libexecdir@/quorumfs|$TOP/packaging|" "$file" >"units/$(basename "$file" .in)"
done
mv units/quorumfs-generator generator
mount_unit() { printf '[Mount]\nWhat=%s\nWhere=%s\nType=%s\nOptions=_netdev\n' "${@:2}" >"units/$1"; }
mount_unit var-lib-quorumfs.mount /dev/sdb /var/lib/quorumfs ext4
mount_unit 'mnt-my\x20data.mount' /etc/quorumfs '/mnt/my data' quorumfs
cat >fstab <<'F'
/dev/sdb /var/lib/quorumfs ext4 _netdev 0 0
/etc/quorumfs /mnt/my\040data quorumfs _netdev,nowait 0 0
/srv/cluster /mnt/local quorumfs noauto 0 0
F
printf '%s\r\n' '#DATA=/comment' DATA=/earlier "DATA='/srv/100% data'" "STORES='/srv/disk 1/q:/d2'" >node.conf
QUORUMFS_NODE_CONF=node.conf LIBMOUNT_FSTAB=fstab bash generator units
[ "$(grep -rlx After=quorumfs-mounts.service units)" = 'units/mnt-my\x20data.mount.d/quorumfs.conf' ] ||
    die "the generator ordered the wrong mounts: $(ls units)"
expect 0 '^RequiresMountsFor="/srv/100%% data"$' cat units/quorumfs.service.d/data.conf

say "the mount of a store is started before the node, but is not required"
expect 0 '^After=srv-disk\\x201.mount$' cat units/quorumfs-stores.service
grep -qx Wants=d2.mount <<<"$said"
refute grep -q Requires <<<"$said"
expect 0 '^ExecStartPre=-.timeout 5 systemctl start quorumfs-stores.service$' cat units/quorumfs.service.d/stores.conf
refute grep -Eq 'After|Requires' <<<"$said"

say "the timer and its service are valid"
expect 0 '^$' systemd-analyze verify --man=no --recursive-errors=no "$PWD"/units/quorumfs-notify.{timer,service}

has_cycle() {
    SYSTEMD_UNIT_PATH=$PWD/units: systemd-analyze verify --man=no "$PWD/units/mnt-my\x20data.mount" "$PWD/units/quorumfs.service" 2>&1 |
        grep 'ordering cycle'
}
refute has_cycle

say "the check notices a cycle"
sed -i 's/^Before=.*/Wants=remote-fs-pre.target\nBefore=remote-fs-pre.target/' units/quorumfs-mounts.service
has_cycle
