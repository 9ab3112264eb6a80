# shellcheck shell=bash
# capacity.sh - the README's recipes for a witness and for adding space. It replaces all hosts.
# shellcheck disable=SC2016 # The scripts for `on` are expanded in the containers.

add_file() { on "$1" "cd /mnt/quorumfs; head -c 20M /dev/urandom | tee $2 | sha256sum | sed 's/-/$2/' >>sums; sync ."; }
intact() { on "$1" "cd /mnt/quorumfs; sha256sum --quiet -c sums"; }
disk_is() { eventually on 1 "quorumfs status | grep ' $1 .*/srv/disk2$'"; }

say "two machines and a witness"
for n in 1 2 3 4; do create $n; done
mkdir "$WORK/host1/disks"
mount -t tmpfs -o size=2g tmpfs "$WORK/host1/disks"
boot 1 2 3
for n in 1 2 3; do on $n "dpkg -i new.deb >/dev/null"; done
mapfile -t joins < <(on 1 "quorumfs init --writeback" | grep -o 'quorumfs join .*')
on 2 "${joins[0]}"
on 3 "${joins[1]} --witness"
healthy 1
expect 0 " witness " on 1 "quorumfs status"
add_file 1 first
power_off 1
add_file 2 degraded
intact 3
boot 1
healthy 1

say "a second disk, which is absent at the next boot"
on 1 "mkdir disk2 /disks/2; echo '/disks/2 /srv/disk2 none bind,nofail 0 0' >>/etc/fstab; systemctl daemon-reload"
expect 1 "/srv/disk2.* not mounted" on 1 "quorumfs init --store /srv/disk2"
on 1 "systemctl start /srv/disk2; quorumfs init --store /srv/disk2"
disk_is ok
healthy 1
on 1 "systemctl mask --quiet srv-disk2.mount"
power_off 1
boot 1
disk_is missing
add_file 1 without-disk
intact 1
on 1 'test -z "$(ls -A disk2)"; mount /srv/disk2'
disk_is ok
healthy 1

say "one more machine"
boot 4
on 4 "dpkg -i new.deb >/dev/null; quorumfs join $(on 1 "quorumfs token create")"
eventually on 4 "quorumfs copies --json | grep '\"copies\": 3' && quorumfs status --check"
power_off 1
intact 4
power_off 2 3 4
