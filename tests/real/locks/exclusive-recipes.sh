#!/usr/bin/env bash
# limit: 600
# writeback: long
# A PostgreSQL that was tied by hand and the QEMU guest of SERVICES.md move to another machine, and stop when the old machine returns.
# Each machine runs systemd as a user manager that knows only these units. tests/systemd/service.sh boots whole machines.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
installed /usr/lib/postgresql/15/bin/postgres qemu-system-x86_64 as objcopy curl
power_on_with_package
form_cluster >/dev/null 2>&1

install_units "$TOP/packaging"
printf '%s\n' '[Service]' Type=notify User=postgres 'ExecStartPre=rm -f /srv/db/data/postmaster.pid' \
    'ExecStart=/usr/lib/postgresql/15/bin/postgres -D /srv/db/data -p 5433' KillMode=mixed KillSignal=SIGINT \
    TimeoutStartSec=infinity >units/db.service
sed -n '\|^# /etc/systemd/system/vm.service$|,/^```$/p' "$TOP/docs/SERVICES.md" | sed '$d; s/-enable-kvm -m 1G/-m 16M/' >units/vm.service
sed 's|@bindir@/||; /^StateDirectory/d' "$TOP/packaging/systemd/quorumfs-volume-plugin.service.in" >units/plugin.service
for n in 1 2; do
    start_manager $n
    within_machine $n "mkdir /srv/db; install -d -o postgres /run/postgresql; systemctl add-wants --quiet quorumfs-volume@db.target db"
done
sql() { within_machine "$1" "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p 5433 -c '$2'"; }

# The guest keeps incrementing the number in the second sector of its disk.
as --32 -o guest.o <<'S'
    .code16
next:
    mov $2, %ah
    call transfer
    incl 0x8000
    mov $3, %ah
    call transfer
    sti
    hlt
    jmp next
transfer:
    mov $1, %al
    mov $2, %cx
    mov $0x80, %dx
    mov $0x8000, %bx
    int $0x13
    ret
    .org 510
    .word 0xaa55
S
objcopy -O binary guest.o disk.raw
truncate -s 1M disk.raw
count() { on 3 "od -An -tu4 -j512 -N4 /mnt/quorumfs/vm/disk.raw" | tr -d ' '; }
counts_to() { [ "$(count)" -ge "$1" ]; }

say "a restart of the plugin's unit leaves its exclusive mounts alone"
plugin() {
    within_machine 1 "curl -s --unix-socket /run/docker/plugins/quorumfs.sock http://plugin/VolumeDriver.$1 \
        -d '{\"Name\": \"kept\", \"Opts\": {\"exclusive\": \"true\"}}'"
}
within_machine 1 "systemctl start plugin"
until_ok 20 plugin Create
point=$(plugin Mount | cut -d'"' -f4)
within_machine 1 "systemctl restart plugin; findmnt $point; touch $point/file"
until_ok 20 plugin Unmount
within_machine 1 "systemctl stop plugin"

say "the services start on host1"
on 1 "$(manual_example SERVICES 'Exclusive volumes'); umount /srv/db"
until_ok 20 on 1 "quorumfs volume list /mnt/quorumfs/db --json | grep 'holder.: null'"
on 1 "quorumfs volume create /mnt/quorumfs/vm; cp $WORK/disk.raw /mnt/quorumfs/vm"
on 1 "install -d -o postgres -m 700 /mnt/quorumfs/db/data; cd /
    runuser -u postgres -- /usr/lib/postgresql/15/bin/initdb /mnt/quorumfs/db/data" >/dev/null
within_machine 1 "systemctl start quorumfs-volume@db; quorumfs service add vm vm.service"
until_ok 60 sql 1 'create table t as select generate_series(1, 100) n'
until_ok 60 counts_to 10
within_machine 2 "systemctl start quorumfs-volume@db; quorumfs service add vm vm.service"
within_machine 2 "systemctl start db"
is_stopped 2 db

say "they continue through a crash of the mount process"
within_machine 1 'sync /srv/db; kill -9 $(cat /run/quorumfs-volume/db/mount.pid)'
until_ok 60 sql 1 'insert into t select 101 where not exists (select from t where n = 101)'
expect 0 '"restarts": 1' within_machine 1 "systemctl is-active db; quorumfs stats --json /srv/db"

say "host1 is cut off, and host2 takes over"
before=$(count)
ip link set port1 down
until_ok 60 sql 2 'insert into t values (102)'
until_ok 60 within_machine 2 "systemctl is-active vm"
counts_to "$before" || die "the guest has lost writes"
until_ok 60 counts_to $(($(count) + 20))
within_machine 2 "systemctl stop vm"
before=$(count)

say "host1 returns"
ip link set port1 up
until_ok 100 is_stopped 1 db vm
[ "$(count)" = "$before" ] || die "the old guest has written"

say "a planned move back"
is_present() { [ "$(on 3 "quorumfs service list" | grep -cE 'host1: (waiting|failed)')" = 2 ]; }
until_ok 60 is_present
for name in db vm; do expect 0 "^$name runs on host1$" within_machine 2 "quorumfs service move $name"; done
is_stopped 2 db
until_ok 60 sql 1 'select 1'
expect 0 '^102$' sql 1 'select count(*) from t'
until_ok 60 counts_to $((before + 10))
for n in 2 1; do within_machine $n "systemctl stop quorumfs-volume@{db,vm}"; done
