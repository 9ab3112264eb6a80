# shellcheck shell=bash disable=SC2016,SC2154
# cluster.sh - a cluster of three machines, from `init` to its recovery. It replaces all hosts.

say "init and join"
for n in 1 2 3; do create $n; done
boot 1 2 3
for n in 1 2 3; do on $n "dpkg -i new.deb >/dev/null"; done
expect 1 "cannot use the data directory /home/data" on 1 "quorumfs init --data /home/data"
on 1 "test ! -e /home/data; test ! -e /mnt/quorumfs; test ! -e /etc/quorumfs/machine"
on 1 "mkdir -m 700 /srv/closed; echo DATA=/srv/closed/data >>/etc/quorumfs/node.conf"
expect 1 "data directory /srv/closed/data: .*Permission denied" on 1 "quorumfs init"
on 1 "sed -i '\\|^DATA=/srv/closed|d' /etc/quorumfs/node.conf"
expect 0 "with its data in /var/lib/quorumfs$" on 1 "quorumfs init"
mapfile -t joins < <(sed -n 's/.* qfs1/quorumfs join qfs1/p' <<<"$said")
on 2 "mkdir /data disk; echo '/srv/disk /data none bind,nofail 0 0' >>/etc/fstab; systemctl daemon-reload; systemctl start /data"
on 2 "${joins[0]} --writeback --data /data/quorumfs --http 127.0.0.1:7180"
on 3 "${joins[1]}"
serves_http 2
healthy 2
[ "$(on 3 "quorumfs member list" | grep -c ' voter ')" = 3 ] || die "the cluster does not have three voters"
on 1 "echo shared >/mnt/quorumfs/file"
on 3 "grep -x shared /mnt/quorumfs/file"

say "a staggered boot"
power_off 1 2 3
boot 3
on 3 "findmnt -t fuse.quorumfs /mnt/quorumfs; systemd-run --quiet --unit early bash -c 'echo early >/mnt/quorumfs/early'"
eventually on 3 "journalctl -p warning -u quorumfs | grep 'cannot connect'"
expect 1 "^0$" on 3 "journalctl -p warning -u quorumfs | grep -c 'started, listening'"
on 3 "systemctl is-active early"
boot 2 1
eventually on 1 "grep -x early /mnt/quorumfs/early"
healthy 1
on 3 "systemctl stop /mnt/quorumfs; rmdir /mnt/quorumfs 2>&1 | grep 'not permitted'; test -z \"\$(ls -A /mnt/quorumfs)\""
expect 1 "not permitted" on 3 "touch /mnt/quorumfs/local"
on 3 "systemctl start /mnt/quorumfs"

say "a reboot under two writers, one of them in write-back mode on the machine that reboots"
start_writer 1 /mnt/quorumfs
start_writer 2 /mnt/quorumfs
on 2 "quorumfs transfer 2"
power_off 2
boot 2
healthy 2
on 1 "systemctl is-active writer; systemctl stop writer"
written 3 /mnt/quorumfs/from1
written 3 /mnt/quorumfs/from2

# shellcheck source=tests/systemd/notify.sh
. "$TOP/tests/systemd/notify.sh"
# shellcheck source=tests/systemd/gateway.sh
. "$TOP/tests/systemd/gateway.sh"
# shellcheck source=tests/systemd/no-mount.sh
. "$TOP/tests/systemd/no-mount.sh"
# shellcheck source=tests/systemd/package.sh
. "$TOP/tests/systemd/package.sh"
# shellcheck source=tests/systemd/machines.sh
. "$TOP/tests/systemd/machines.sh"

say "certificates renew themselves"
tls=/etc/quorumfs/tls
for pair in node:node admin:admin mount:read-write; do
    faketime -f -20h "$WORK/host3/usr/bin/quorumfs" cert issue --ca "$WORK/host3$tls" --name host3 --role "${pair#*:}" \
        --days 1 --out "$WORK/host3/srv/${pair%:*}.pem"
done
on 3 "install -o quorumfs -m 600 node.pem admin.pem mount.pem $tls; systemctl reload quorumfs"
for file in node admin mount; do eventually on 3 "! cmp $file.pem $tls/$file.pem"; done
on 3 "systemctl restart quorumfs /mnt/quorumfs; grep -x shared /mnt/quorumfs/file; quorumfs status | grep 'host3.*expires'"

say "a reload fails if the node cannot use the new file"
on 1 "quorumfs cert issue --ca $tls --name host1 --role node --out new.pem; cp -a new.pem $tls/new; mv $tls/new $tls/node.pem"
expect 1 "Job for quorumfs.service failed" on 1 "systemctl reload quorumfs"
on 1 "systemctl is-active quorumfs; journalctl -p err -u quorumfs | grep 'Permission denied'"
on 1 "install -o quorumfs -m 600 new.pem $tls/node.pem; systemctl reload quorumfs; systemctl restart quorumfs"
eventually on 1 "quorumfs status | grep -c ' voter ' | grep -x 3"

# shellcheck source=tests/systemd/certificates.sh
. "$TOP/tests/systemd/certificates.sh"
# shellcheck source=tests/systemd/replace.sh
. "$TOP/tests/systemd/replace.sh"

say "leave"
on 3 "quorumfs leave; test -f /var/lib/quorumfs/meta"
expect 1 "not permitted" on 3 "touch /mnt/quorumfs/local"
expect 1 "^0$" on 3 "systemctl is-enabled quorumfs || systemctl is-active quorumfs || grep -c quorumfs /etc/fstab"

say "recover as root, with the steps that it prints"
power_off 2
on 1 "systemctl stop quorumfs"
expect 0 "quorumfs join. there" on 1 "quorumfs recover --from-survivor /var/lib/quorumfs --yes"
on 1 "$(sed -n '/^1\./,/^2\./s/^  *//p' <<<"$said")"
on 1 "grep -x shared /mnt/quorumfs/file"
on 3 "quorumfs join $(on 1 "quorumfs token create"); grep -x shared /mnt/quorumfs/file"
power_off 1 3
