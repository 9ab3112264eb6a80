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
# hears PATTERN... requires exactly these items.
hears() {
    local pattern
    said=$(installer 2>&1)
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
/etc/cron.d/leader|@reboot root quorumfs transfer --unpin|The leadership no longer
/var/spool/cron/crontabs/ann|@daily quorumfs transfer -C /etc/quorumfs --unpin|The leadership no longer
/usr/local/bin/prune|quorumfs snapshot delete --all --volume db|A destructive command
/usr/local/bin/save|quorumfs backup --path /db db.tar|A backup of an unfinished
/usr/local/bin/save|quorumfs snapshot create --volume /a --volume /b|An option that names a target
/usr/local/bin/deploy|quorumfs service add db postgresql|"service add" refuses data
END
echo 'quorumfs volume delete --recursive --yes /staging' >/usr/local/bin/job
hears "A destructive command" '"volume delete --recursive'
echo 'quorumfs restore --replace --to /db db.tar' >/usr/local/bin/job
hears "A destructive command" '"restore --replace'
echo 'quorumfs transfer 2; quorumfs snapshot create --volume /a; quorumfs snapshot create --volume /b' >/usr/local/bin/job
hears

say "a machine of a service"
enable quorumfs-volume@
hears
mv /etc/systemd/system/multi-user.target.wants/quorumfs-volume@{,db}.service
hears "A machine that differs"
QFS=/usr/bin/quorumfs down
