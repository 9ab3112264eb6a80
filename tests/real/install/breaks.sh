#!/usr/bin/env bash
# limit: 200
# release: 0.12.0
# Before they change anything, the installers name the breaks that apply to their machine, and no others.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
for point in $(findmnt -rno TARGET -t fuse.quorumfs | tac); do umount -lc "$point" || true; done
unset QUORUMFS_PLAINTEXT
for directory in /usr /var/lib /var/spool; do overlay $directory; done
rm -rf /etc/systemd/system /etc/cron* /etc/quorumfs /var/spool/cron /var/lib/nfs /usr/local/{bin,sbin}
mkdir -p /etc/systemd/system/multi-user.target.wants /etc/cron.d /var/lib/nfs /usr/local/bin
install "$("$TOP/tests/real/old/build.sh" 0.12.0)" /usr/bin/quorumfs
sed "/^#FLOOR#/r $TOP/packaging/floor.sh" "$TOP/debian/preinst" >preinst
installer() { sh preinst upgrade; }
# hears PATTERN... requires exactly these items, besides those that concern every mount.
hears() {
    local pattern
    set -- "$@" "Other machines get EBUSY" "A file in a snapshot also needs"
    for pattern in "$@"; do expect 0 "^  - $pattern" installer; done
    [ "$(grep -c '^  - ' <<<"$said")" = $# ] || die "expected $# items, but got: $said"
}
enable() {
    sed 's|@bindir@|/usr/bin|' "$TOP/packaging/systemd/$1.service.in" >"$1.service"
    ln -s "$WORK/$1.service" /etc/systemd/system/multi-user.target.wants
}

say "a machine to which nothing applies"
said=$(installer 2>&1)
[ -z "$said" ] || die "the installer has said: $said"

say "a member with a mount"
C=$D
QFS=/usr/bin/quorumfs q init --dir "$D" --address "$(addr 1)" >/dev/null
for unit in quorumfs quorumfs-notify; do enable $unit; done
echo '/etc/quorumfs /mnt/quorumfs quorumfs nowait 0 0' >/etc/fstab
printf '%s\n' '# 0 3 * * * root quorumfs backup all.tar' '0 3 * * * root quorumfs kv get --timeout=5s key | sort --n' \
    '0 3 * * * root quorumfs lock /mnt/quorumfs/lock -- make --wa' >/etc/cron.d/other
hears

say "enabled services"
enable quorumfs-volume-plugin
hears "New Docker and Podman volumes" "Other mounts get EROFS"
rm /etc/systemd/system/*/quorumfs-volume-plugin.service
for unit in quorumfs-kv quorumfs-provisioner; do enable $unit; done
hears "The gateway closes" "New ReadWriteOnce claims"
rm /etc/systemd/system/*/quorumfs-{kv,provisioner}.service

say "cron jobs, scripts, fstab and a pairing"
while IFS='|' read -r file line pattern; do
    mkdir -p "${file%/*}"
    echo "$line" >"$file"
    hears "$pattern"
    rm "$file"
done <<'END'
/etc/cron.d/night|0 3 * * * root /usr/bin/quorumfs backup /srv/all.tar|backup, restore and undelete exit with 7
/var/spool/cron/crontabs/ann|@daily quorumfs mr run --app wc --input a --output b|Jobs fail where they warned
/usr/local/bin/publish|quorumfs kv -C /etc/quorumfs put key value|kv put, cas and txn replace
/usr/local/bin/follow|quorumfs kv watch config/|kv watch needs
/usr/local/bin/report|quorumfs volume list --js --time=5s; quorumfs status --json|An abbreviated option .*: --js --time$
/etc/fstab|/etc/quorumfs:/db /srv/db quorumfs noauto,exclusive 0 0|Other mounts get EROFS
/etc/quorumfs/tls/standby|pairing|standby promote needs
END
echo 'quorumfs mr task --on map:0 --app wc --input a' >/usr/local/bin/task
hears "Jobs fail where" "An abbreviated option .*: --on$"
rm /usr/local/bin/task
hears

say "programs that were started by hand"
/usr/bin/quorumfs volume create "$M/db"
mkdir db
/usr/bin/quorumfs mount -o exclusive --pidfile db.pid "$D:/db" db
hears "Other mounts get EROFS"
umount db
until_ok 30 flock --nonblock db.pid true
QUORUMFS_PLAINTEXT=1 C=$(addr 2) QFS=/usr/bin/quorumfs node 2 --cluster "2=$(addr 2)" --new
hears
C=$(addr 3) QFS=/usr/bin/quorumfs node 3 --cluster "3=$(addr 3)" --new
hears "A node that was started by hand"
end 3

say "an NFS export would be cut off"
echo 1 >leases
mount --bind leases /proc/sys/fs/leases-enable
printf '%s\t*(rw)\n' /srv "${M}2" >/var/lib/nfs/etab
hears
printf '%s\t*(rw,fsid=1)\n' "$M/db" >>/var/lib/nfs/etab
expect 1 "nothing was changed.*NFS export" installer
grep -F "sysctl fs.leases-enable=0" <<<"$said"
echo 0 >leases
hears
QFS=/usr/bin/quorumfs down
