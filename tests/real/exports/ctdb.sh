#!/usr/bin/env bash
# tier: long
# Two Samba servers with the example configurations, each with its own mount, honor each other's open files. When the
# machine with the cluster lock dies, the other one takes the lock and continues.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
needs ctdbd smbd smbclient

# This part is the first process of server $1.
if [ $# = 1 ]; then
    trap - EXIT
    mount -t tmpfs -o mode=755 none /run
    mount -t tmpfs -o mode=755 none /var/lib/ctdb
    mkdir -p /run/ctdb /var/lib/ctdb/{volatile,persistent,state}
    mount_site -o inotify
    prepare_samba
    sed -i 's/^;//' /etc/samba/smb.conf
    ctdbd --interactive &
    until_ok 200 ctdb nodestatus all
    [ "$1" = 2 ] || printf 'secret\nsecret\n' | smbpasswd -s -a smbtest
    setsid smbd --foreground --no-process-group --debug-stdout &
    wait
    exit
fi

sandbox
up >/dev/null
useradd smbtest
mkdir "$M/ctdb"
install -d -o smbtest "$M/office"
cp "$EXAMPLES/ctdb.conf" /etc/ctdb
printf '[legacy]\nrealtime scheduling = false\n' >>/etc/ctdb/ctdb.conf # It would starve other tests.
printf '192.0.2.%d\n' 1 2 >/etc/ctdb/nodes
ip link add lan up type bridge
ip address add 192.0.2.100/24 dev lan
servers=()
for n in 1 2; do
    ip netns add server$n
    ip link add port$n up master lan type veth peer name eth0 netns server$n
    ip -n server$n address add 192.0.2.$n/24 dev eth0
    ip -n server$n link set eth0 up
    ip -n server$n link set lo up
    nsenter --net=/run/netns/server$n unshare --pid --kill-child --mount-proc "$0" $n >"$D/log/server$n" 2>&1 &
    servers[n]=$!
done
on() { nsenter --all --target "$(pgrep -P "${servers[$1]}")" "${@:2}"; }
smb() { smbclient "//192.0.2.$1/office" -U smbtest%secret -c "$2"; }
for n in 1 2; do until_ok 240 smb $n ls; done
python3 "$TOP/tests/real/exports/smb_client.py" two_servers 192.0.2.1 192.0.2.2

say "the machine with the cluster lock dies"
expect 0 ctdb/lock q locks -C "$D"
victim=$(($(on 1 ctdb leader) + 1))
survivor=$((3 - victim))
kill -9 "${servers[victim]}"
has_taken_over() { [ "$(on $survivor ctdb leader)" = $((survivor - 1)) ] && on $survivor ctdb status | grep NORMAL; }
until_ok 200 has_taken_over
expect 1 NT_STATUS_ smb $victim ls
until_ok 100 smb $survivor 'rename document kept'
expect 0 '^final version$' cat "$M/office/kept"
