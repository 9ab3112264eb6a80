# shellcheck shell=bash
# gateway.sh - the unit of `kv serve`. cluster.sh sources it on a healthy cluster of host1 to host3.

# api HOST PATH OPTION... calls that host's gateway. The containers have no curl.
api() {
    nsenter -t "$(init_of "$1")" --net curl -fsS --noproxy '*' --max-time 30 "127.0.0.1:8500/v1/$2" "${@:3}" \
        -H "X-Consul-Token: $(on "$1" "cat /etc/quorumfs/kv-services.token")"
}

say "the gateway's unit serves the keys, also after a reinstallation and a boot"
expect 3 "^inactive$" on 3 "systemctl is-active quorumfs-kv"
on 3 "systemctl enable --quiet --now quorumfs-kv"
eventually api 3 kv/web/port -X PUT -d 8080
expect 0 "^8080$" on 1 "cat /mnt/quorumfs/services/web/port"
expect 0 "^root 600$" on 3 "stat -c '%U %a' /etc/quorumfs/kv-services.token"
on 3 "systemctl reload quorumfs-kv"
before=$(on 3 "systemctl show -P MainPID quorumfs-kv")
on 3 "dpkg -i new.deb >/dev/null"
eventually api 3 kv/web/port
[ "$(on 3 "systemctl show -P MainPID quorumfs-kv")" != "$before" ] || die "the package did not restart the gateway"
healthy 3
power_off 3
on 1 "printf 9090 >/mnt/quorumfs/services/web/port"
boot 3
eventually api 3 kv/web/port
expect 0 "^9090$" api 3 'kv/web/port?raw'
expect 1 "^0$" on 3 "journalctl | grep -cFf /etc/quorumfs/kv-services.token"
on 3 "systemctl disable --quiet --now quorumfs-kv"
healthy 3
