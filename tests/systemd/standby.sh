# shellcheck shell=bash
# standby.sh - a standby of one machine. `run` sources it while no host is running.

# arrives TEXT SOURCE STANDBY
arrives() {
    on "$2" "echo $1 >/mnt/quorumfs/file; quorumfs snapshot create"
    eventually on "$3" "grep -x $1 /mnt/quorumfs/latest/file"
}

say "a standby continues after a reboot and after an upgrade of its package"
for n in 1 2; do create $n; done
boot 1 2
for n in 1 2; do on $n "dpkg -i new.deb >/dev/null"; done
on 1 "quorumfs init >/dev/null"
on 2 "quorumfs init --standby $(on 1 "quorumfs token create --standby")"
arrives first 1 2
power_off 2
boot 2
arrives rebooted 1 2
on 2 "dpkg -i new.deb >/dev/null </dev/null"
arrives upgraded 1 2
on 2 "quorumfs standby verify"

say "the standby takes over, and the old source follows it"
power_off 1
on 2 "quorumfs standby promote --force; grep -x upgraded /mnt/quorumfs/file"
boot 1
healthy 1
on 1 "quorumfs standby follow $(on 2 "quorumfs token create --standby")"
arrives promoted 2 1
power_off 1 2
