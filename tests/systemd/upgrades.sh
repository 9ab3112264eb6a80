# shellcheck shell=bash disable=SC2016,SC2154
# upgrades.sh - the rolling and the stopped upgrade of the package. It replaces all hosts.

say "an upgrade from 0.14.0 under a writer on each machine, and under a service"
for n in 1 2 3; do create $n; done
boot 1 2 3
for n in 1 2 3; do on $n "dpkg -i 0.14.0.deb >/dev/null"; done
mapfile -t joins < <(on 1 "quorumfs init" | sed -n 's/.* qfs1/quorumfs join qfs1/p')
on 2 "${joins[0]} --writeback"
on 3 "${joins[1]}"
for n in 1 2 3; do start_writer $n /mnt/quorumfs; done
on 1 "quorumfs volume create /db --exclusive"
for n in 1 2; do
    printf '%s\n' '[Service]' 'ExecStart=bash /srv/writer /srv/db/from%H' KillMode=mixed '[Install]' WantedBy=quorumfs-volume@db.target \
        >"$WORK/host$n/etc/systemd/system/db.service"
    on $n "systemctl enable --quiet db; systemctl enable --quiet --now quorumfs-volume@db"
    eventually on 1 "test -s /srv/db/fromhost1/5"
done
pid=$(on 1 "systemctl show -P MainPID db")
for n in 1 2 3; do
    on $n "dpkg -i new.deb >/dev/null </dev/null; cmp /etc/machine-id /etc/quorumfs/machine-id"
    eventually on $n 'for pid in $(pgrep -x quorumfs); do test /proc/$pid/exe -ef /usr/bin/quorumfs; done'
    healthy $n
done
eventually on 1 "quorumfs status --json | grep -c '\"format_level\": \"0.15' | grep -x 3"
eventually on 3 "quorumfs status --check"
expect 0 "^$pid$" on 1 "systemctl show -P MainPID db"
on 1 "quorumfs service move db"
eventually on 3 "quorumfs service list | grep 'running on host2'; test \$(quorumfs status | grep -c service-) = 0"
written 3 /mnt/quorumfs/db/fromhost1
expect 0 "is now at 10.78.0.3:7101" on 3 "quorumfs address 10.78.0.3:7101"
for n in 1 2 3; do on $n "systemctl is-active writer; systemctl stop writer; sync /mnt/quorumfs"; done
for n in 1 2 3; do written 1 /mnt/quorumfs/from$n; done
power_off 1 2 3

say "a running cluster of 0.13.0 is left alone, and is upgraded with all machines stopped"
for n in 1 2; do create $n; done
boot 1 2
for n in 1 2; do on $n "dpkg -i 0.13.0.deb >/dev/null"; done
on 1 "quorumfs init >/dev/null; echo shared >/mnt/quorumfs/file"
on 2 "quorumfs join $(on 1 "quorumfs token create --role read-write")"
for n in 1 2; do
    expect 1 "nothing was changed" on $n "dpkg -i new.deb"
    on $n "quorumfs --version | grep -F 0.13.0; grep -x shared /mnt/quorumfs/file"
done
for n in 1 2; do on $n "umount -a -t quorumfs,fuse.quorumfs"; done
on 1 "systemctl stop quorumfs"
for n in 1 2; do on $n "dpkg -i new.deb >/dev/null"; done
on 1 "systemctl start quorumfs"
for n in 1 2; do on $n "mount -a -t quorumfs,fuse.quorumfs; grep -x shared /mnt/quorumfs/file"; done
power_off 1 2
