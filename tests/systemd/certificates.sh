# shellcheck shell=bash disable=SC2016
# certificates.sh - expired certificates and a wrong clock. cluster.sh sources it on a healthy cluster of host1 to host3.

say "all machines were off until their certificates expired"
power_off 1 2 3
for n in 1 2 3; do
    for pair in node:node admin:admin mount:read-write; do
        faketime -f -2d "$WORK/host$n/usr/bin/quorumfs" cert issue --ca "$WORK/host$n/etc/quorumfs/tls" --name "host$n" \
            --role "${pair#*:}" --days 1 --out "$WORK/expired.pem"
        cat "$WORK/expired.pem" >"$WORK/host$n/etc/quorumfs/tls/${pair%:*}.pem" # keeps the owner
        rm "$WORK/expired.pem"
    done
done
boot 1 2 3
for n in 1 2 3; do
    eventually on $n "grep -x shared /mnt/quorumfs/file"
    on $n "journalctl -b | grep 'reissued the identity .*node.pem'"
done
healthy 1

say "a node boots with a clock that is 1000 days ahead, and the clock is then corrected"
cc -shared -fPIC -o "$WORK/host2/srv/clock.so" "$TOP/tests/real/lib/stepped_clock.c"
# The mount needs the same clock as the node, because either may reissue its identity first.
on 2 "chmod 755 clock.so; ln -s 1000 days; cd /etc/systemd/system; mkdir -p quorumfs.service.d mnt-quorumfs.mount.d
    printf '[Service]\nEnvironment=LD_PRELOAD=/srv/clock.so CLOCK_DAYS=/srv/days\n' >quorumfs.service.d/clock.conf
    sed s/Service/Mount/ quorumfs.service.d/clock.conf >mnt-quorumfs.mount.d/clock.conf"
power_off 2
boot 2
eventually on 2 "journalctl -b -u quorumfs | grep 'reissued the identity .*node.pem'"
expect 1 "degraded" on 1 "quorumfs status --check"
on 2 "rm days /etc/systemd/system/*.d/clock.conf; systemctl daemon-reload"
healthy 1
eventually on 2 "grep -x shared /mnt/quorumfs/file"
