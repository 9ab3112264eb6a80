# shellcheck shell=bash disable=SC2016
# notify.sh - the health timer. cluster.sh sources it on a healthy cluster of host1 to host3.

say "the timer reports a stopped node and its return, and resumes after a reboot"
cat >>"$WORK/host1/etc/quorumfs/node.conf" <<'CONF'
NOTIFY='echo "$QUORUMFS_HEALTH on $(hostname)" >>/srv/verdicts; cat >>/srv/reports'
CONF
expect 1 "^disabled$" on 1 "systemctl is-enabled quorumfs-notify.timer"
on 1 "quorumfs notify --test; rm verdicts reports; mkdir /etc/systemd/system/quorumfs-notify.timer.d
    printf '[Timer]\nOnActiveSec=1\nOnUnitInactiveSec=1\nAccuracySec=1\n' >/etc/systemd/system/quorumfs-notify.timer.d/fast.conf
    printf '[Unit]\nStartLimitIntervalSec=0\n' | install -D -m 644 /dev/stdin /etc/systemd/system/quorumfs-notify.service.d/fast.conf
    systemctl enable --quiet --now quorumfs-notify.timer"
power_off 1
boot 1
healthy 1
on 3 "systemctl stop quorumfs"
eventually on 1 "grep 'node 3 (host3) does not answer' reports; tail -1 verdicts | grep -x 'degraded on host1'"
on 3 "systemctl start quorumfs"
eventually on 1 "tail -1 verdicts | grep -x 'ok on host1'"
on 1 "systemctl disable --quiet --now quorumfs-notify.timer"
