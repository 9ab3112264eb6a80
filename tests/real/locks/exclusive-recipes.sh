#!/usr/bin/env bash
# limit: 600
# writeback: long
# The recipes of SERVICES.md move PostgreSQL and a QEMU guest to another machine, and stop when the old machine returns. Each machine
# runs systemd as a user manager that knows only these units. tests/systemd/service.sh boots whole machines.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
installed /lib/systemd/systemd /usr/lib/postgresql/15/bin/postgres qemu-system-x86_64 as objcopy curl

# The hierarchies in which systemd tracks processes, each with a new group for this case.
groups=()
while read -r point type options; do
    case $type,$options in
    cgroup2,*) own=$(sed -n 's/^0:://p' /proc/self/cgroup) ;;
    cgroup,*name=systemd*) own=$(sed -n 's/^[0-9]*:name=systemd://p' /proc/self/cgroup) ;;
    *) continue ;;
    esac
    groups+=("$point${own%/}/quorumfs-test.$$")
done < <(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,OPTIONS)
mkdir "${groups[@]}" || skip "this case needs control groups"
teardown() {
    processes_of "$WORK"/host?.pid | xargs -r kill -9
    for _ in $(seq 50); do find "${groups[@]}" -depth -type d -delete 2>/dev/null && break; sleep 0.1; done
}
power_on_with_package
form_cluster >/dev/null 2>&1
printf '#!/bin/sh\nexec /usr/bin/systemctl --user "$@"\n' | install /dev/stdin /usr/sbin/systemctl

mkdir units
unit() { sed -n "\|^# /etc/systemd/system/$1$|,/^\`\`\`$/p" "$TOP/docs/SERVICES.md" | sed '$d' | grep .; }
for type in service target; do
    sed "s|@libexecdir@/quorumfs|$TOP/packaging|; s/ OPTIONS=/&${MOUNT_OPTIONS:-}/" "$TOP/packaging/systemd/quorumfs-volume@.$type.in" \
        >"units/quorumfs-volume@.$type"
done
unit db.service >units/db.service
unit vm.service | sed 's/-enable-kvm -m 1G/-m 16M/' >units/vm.service
sed 's|@bindir@/||; /^StateDirectory/d' "$TOP/packaging/systemd/quorumfs-volume-plugin.service.in" >units/plugin.service
sed 's|@bindir@/||' "$TOP/packaging/systemd/quorumfs-generator.in" >generator
for name in db vm; do
    mkdir "units/quorumfs-volume@$name.target.wants"
    ln -s "../$name.service" "units/quorumfs-volume@$name.target.wants"
done
on 1 "mkdir -p /etc/systemd/system; cp -a $WORK/units/*.wants /etc/systemd/system; bash $WORK/generator $WORK/units"
for name in default basic; do echo '[Unit]' >units/$name.target; done

# within_machine N SCRIPT also enters the machine's process ids and shared memory.
within_machine() {
    nsenter -t "$(pgrep --parent "$(cat "manager$1")")" --net --mount --uts --pid --ipc env XDG_RUNTIME_DIR=/run/user \
        PATH="/usr/sbin:$PATH" timeout "$(deadline 120)" bash -ec "cd /; $2"
}
for n in 1 2; do
    in_background $n "systemd$n" "for group in ${groups[*]}; do mkdir \$group/$n; echo \$\$ >\$group/$n/cgroup.procs; done
        mount -t tmpfs tmpfs /srv; mkdir /srv/db /run/user; install -d -o postgres /run/postgresql; echo \$\$ >$WORK/manager$n
        ln -s user/quorumfs-volume /run
        export XDG_RUNTIME_DIR=/run/user SYSTEMD_UNIT_PATH=$WORK/units SYSTEMD_GENERATOR_PATH=/none SYSTEMD_LOG_TARGET=console
        exec unshare --pid --ipc --fork --kill-child --mount-proc sh -c '/lib/systemd/systemd --user & wait'"
    until_ok 30 within_machine $n "systemctl is-active default.target"
    on $n "chmod a+x /run/user/systemd; chmod a+w /run/user/systemd/notify" # as for the system's manager
done
sql() { within_machine "$1" "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p 5433 -c '$2'"; }
is_stopped() { ! within_machine "$1" "systemctl is-active ${*:2}" | grep -Ev '^(inactive|failed)$'; }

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
on 1 "$(manual_example SERVICES PostgreSQL)" >/dev/null
within_machine 1 "systemctl start quorumfs-volume@{db,vm}"
until_ok 60 sql 1 'create table t as select generate_series(1, 100) n'
until_ok 60 counts_to 10
within_machine 2 "systemctl start quorumfs-volume@{db,vm}"
expect 1 'dependency' within_machine 2 "systemctl start db"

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
is_waiting() { within_machine 1 "! findmnt /srv/$1 && pgrep --full 'exclusive.*/srv/[${1:0:1}]${1:1}$'"; }
for name in db vm; do
    until_ok 60 is_waiting $name
    expect 0 "^/$name is now held by host1:/srv/$name" within_machine 2 "quorumfs service move $name"
done
is_stopped 2 db
until_ok 60 sql 1 'select 1'
expect 0 '^102$' sql 1 'select count(*) from t'
until_ok 60 counts_to $((before + 10))
for n in 2 1; do within_machine $n "systemctl stop quorumfs-volume@{db,vm}"; done
