# shellcheck shell=bash
# debian-hosts.sh - three simulated Debian machines, host1 to host3, each with its own network, name, /etc, /mnt, /run and
# /var/lib. Their bridge ports are port1 to port3. Source it instead of net.sh. Set HOSTS for more machines.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
HOSTS=3

# The machines have no sshd, so ssh and scp enter their namespaces.
ssh() { nsenter -t "$(cat "$WORK/$1.pid")" --net --mount --uts "${@:2}"; }
scp() {
    local target=${*: -1}
    cp "${@:1:$#-1}" "/proc/$(cat "$WORK/${target%%:*}.pid")/root${target#*:}"
}
export -f ssh scp
# on N SCRIPT
on() { ssh "host$1" env N="$1" HOME="$WORK/home$1" PATH="/usr/sbin:$PATH" timeout "$(deadline 100)" bash -ec "cd; $2"; }

# processes_of PIDFILE... lists the processes of those machines.
processes_of() {
    local file namespace process
    for file in "$@"; do
        namespace=/proc/$(cat "$file")/ns/net
        if [ "$namespace" -ef /proc/self/ns/net ]; then continue; fi
        for process in /proc/[0-9]*; do
            if [ "$process/ns/net" -ef "$namespace" ]; then echo "${process#/proc/}"; fi
        done
    done
}
teardown() { processes_of "$WORK"/host?.pid | xargs -r kill -9 || true; }

# lose_machine N [COMMAND...] cuts the machine off, runs the command, and kills the machine's processes. Its programs run
# for a moment in between, so that they can acknowledge whatever the mount accepts without the cluster.
lose_machine() {
    ip link set "port$1" down
    "${@:2}"
    sleep 2
    processes_of "$WORK/host$1.pid" | xargs kill -9 2>/dev/null || true
    rm "$WORK/host$1.pid"
}

# in_background N LOG SCRIPT starts a script on that machine.
in_background() { ssh "host$1" env HOME="$WORK/home$1" PATH="/usr/sbin:$PATH" bash -ec "cd; $3" >>"$D/log/$2" 2>&1 & }

# installed PROGRAM... fails the case if one is missing.
installed() {
    local program
    for program in "$@"; do
        PATH=/usr/sbin:$PATH command -v "$program" >/dev/null || die "$program is not installed; run scripts/setup --tests"
    done
}

power_on() {
    local n
    overlay /usr/sbin
    ln -sf "$QFS" /usr/sbin/quorumfs
    ln -sf "$QFS" /usr/sbin/mount.quorumfs
    ip link add lan up type bridge
    for n in $(seq "$HOSTS"); do
        mkdir "home$n"
        unshare --net --mount --uts sh -c "echo \$\$ >host$n.pid; exec sleep infinity" &
        until_ok 10 test -s "host$n.pid"
        ip link add "port$n" up master lan type veth peer name eth0 netns $!
        on "$n" "hostname host$n; ip link set lo up; ip addr add 10.77.0.$n/24 dev eth0; ip link set eth0 up
            umount -l /etc; mount -t tmpfs tmpfs /run; overlay /etc; overlay /mnt; overlay /var/lib
            rm -rf /etc/{hosts,fstab,nsswitch.conf,quorumfs} /var/lib/quorumfs
            echo 'hosts: files' >/etc/nsswitch.conf
            { echo 127.0.0.1 localhost; printf '10.77.0.%d host%d\n' 1 1 2 2 3 3; } | sed 's/10.77.0.$n/127.0.1.1/' >/etc/hosts"
    done
}

# The machines also have the package's files, and a stand-in for systemctl.
# shellcheck disable=SC2016 # The script for `on` is expanded on the machines.
power_on_with_package() {
    local n
    overlay /usr
    install "$QFS" /usr/bin/quorumfs
    power_on
    install "$TOP/tests/real/lib/systemctl" /usr/sbin
    printf '#!/bin/sh\nexec "$@"\n' | install /dev/stdin /usr/sbin/sudo
    for n in $(seq "$HOSTS"); do
        on "$n" 'mkdir -p /run/systemd/system; install -Dm 644 -t /etc/quorumfs "$TOP/packaging/node.conf"
            id quorumfs >/dev/null 2>&1 || useradd --system --user-group quorumfs
            echo "# a comment" >/etc/fstab'
    done
}

# power_on_with_release PROGRAM prepares an upgrade. `installer N` then makes the checks of the package on a machine, and
# `unpack PROGRAM` replaces the program on all, because they share /usr. The installers must not see this host's mounts.
power_on_with_release() {
    local name point
    for point in $(findmnt -rno TARGET -t fuse.quorumfs | tac); do umount -lc "$point" || true; done
    QFS=$1 power_on_with_package
    for name in quorumfs mount.quorumfs; do ln -sf /usr/bin/quorumfs /usr/sbin/$name; done
    sed "/^#FLOOR#/r $TOP/packaging/floor.sh" "$TOP/debian/preinst" >preinst
}
installer() { on "$1" "sh $WORK/preinst upgrade"; }
unpack() { install "$1" /usr/bin/quorumfs; }

# form_cluster [OPTION...] runs `init` on host1 and `join` on the next two machines, each with these options.
form_cluster() {
    local n
    on 1 "quorumfs init $*"
    for n in 2 3; do on $n "quorumfs join $(on 1 "quorumfs token create") $*"; done
    until_ok 60 on 2 "quorumfs status --check"
}
