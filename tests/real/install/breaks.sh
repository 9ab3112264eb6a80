#!/usr/bin/env bash
# limit: 200
# release: 0.14.0
# Before they change anything, the installers name the breaks that apply to their machine, and no others.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
for point in $(findmnt -rno TARGET -t fuse.quorumfs | tac); do umount -lc "$point" || true; done
unset QUORUMFS_PLAINTEXT
for directory in /usr /var/lib /var/spool; do overlay $directory; done
rm -rf /etc/systemd/system /etc/cron* /etc/quorumfs /var/spool/cron /usr/local/{bin,sbin}
mkdir -p /etc/systemd/system/multi-user.target.wants /etc/cron.d /usr/local/bin
install "$("$TOP/tests/real/old/build.sh" 0.14.0)" /usr/bin/quorumfs
git -C "$TOP" archive 3a0ffabf45c7471b3683fdeb42300872f0989ac1 packaging/systemd | tar -x || skip "0.14.0 is not in the git history"
sed "/^#FLOOR#/r $TOP/packaging/floor.sh" "$TOP/debian/preinst" >preinst
installer() { sh preinst upgrade; }
# hears PATTERN... requires exactly these items, besides those that concern every member with a mount.
hears() {
    local pattern
    set -- "$@" "A full disk keeps" "A program that runs on another" "Listing a volume" "During an outage"
    for pattern in "$@"; do expect 0 "^  - $pattern" installer; done
    [ "$(grep -c '^  - ' <<<"$said")" = $# ] || die "expected $# items, but got: $said"
}
enable() {
    sed 's|@bindir@|/usr/bin|; s|@libexecdir@|/usr/libexec|' "packaging/systemd/$1.service.in" >"$1.service"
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

say "cron jobs and scripts"
while IFS='|' read -r file line pattern; do
    mkdir -p "${file%/*}"
    echo "$line" >"$file"
    hears "$pattern"
    rm "$file"
done <<'END'
/etc/cron.d/night|0 3 * * * root /usr/bin/quorumfs mr run --app wc --input a --output b|Some jobs have new rules
/var/spool/cron/crontabs/ann|@daily quorumfs mr run --app wc --input a --output b|Some jobs have new rules
/usr/local/bin/save|quorumfs snapshot create nightly|A snapshot name that both
/etc/fstab|/etc/quorumfs:/db /srv/old quorumfs noauto,snapshot=nightly 0 0|A snapshot name that both
/etc/fstab|/etc/quorumfs:/db /srv/db quorumfs noauto,exclusive 0 0|A held volume
/etc/cron.d/leader|@reboot root quorumfs transfer 2|The leadership follows
/usr/local/bin/retire|quorumfs member remove host3|Removing a member
/usr/local/bin/retire|quorumfs leave|A new mount point
/usr/local/bin/films|quorumfs volume create /films --parity|A volume with --parity
/usr/local/bin/report|quorumfs volume list --js --time=5s; quorumfs status --json|An abbreviated option .*: --js --time$
END
echo 'quorumfs undelete /ann' >/usr/local/bin/back
hears "A snapshot name that both" "undelete shows"
rm /usr/local/bin/back

say "a service, the volume plugin and a standby"
enable quorumfs-volume@
hears "A service is frozen"
rm /etc/systemd/system/*/quorumfs-volume@.service
enable quorumfs-volume-plugin
hears "A held volume" "The volume plugin refuses" "Docker shows another path" "The plugin makes" "A pid file in a container"
rm /etc/systemd/system/*/quorumfs-volume-plugin.service
mkdir -p /etc/quorumfs/tls/standby
hears "A volume with --parity" "A standby keeps"
rm -r /etc/quorumfs
hears
QFS=/usr/bin/quorumfs down
