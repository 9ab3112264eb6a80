#!/usr/bin/env bash
# limit: 240
# alone: yes
# Three hosts with TLS and links of 100 Mbit/s: large values cross each link once, and writes continue while the relaying
# follower is frozen or dead.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
VALUE_BYTES=1000000 VALUES=8
put() { on 2 "$QFS" kv put "$1" @value -C "$C" --timeout 60s; }

# A follower that the leader has excluded returns to the chain after a pause.
forwards() {
    local before
    before=$(sent 3)
    put probe
    (($(sent 3) - before > VALUE_BYTES / 2))
}
# Host 2 writes, so the chain is 1, 3, 2. No host may send the data twice, and host 3 must have forwarded it.
relays() {
    local before=() host percent
    until_ok 90 forwards
    agree
    for host in 1 2 3; do before[host]=$(sent $host); done
    for i in $(seq $VALUES); do put "$1$i"; done
    for host in 1 2 3; do
        percent=$((($(sent $host) - before[host]) * 100 / (VALUES * VALUE_BYTES)))
        ((percent >= 60 && percent <= 150)) || die "host $host sent $percent% of the data"
    done
}
exclusions() { grep -c "slow to reach member 3" "$D/log/n1" || true; }

head -c $VALUE_BYTES /dev/urandom >value
start_hosts
relays first

say "freeze the relay"
excluded=$(exclusions)
kill -STOP "$(pid_of 3)"
C=$(addr 1) put frozen # A client that tried the frozen node first would wait until the leader had given up on it.
kill -CONT "$(pid_of 3)"
agree
[ "$(exclusions)" -gt "$excluded" ] || die "the frozen follower was not in the chain"

say "kill the relay"
put killed &
end 3
wait $!
start 3
agree
relays again

say "each follower has the data"
for host in 2 3; do
    until_ok 30 q transfer -C "$C" $host
    for key in first1 "first$VALUES" frozen killed "again$VALUES"; do q kv get "$key" -C "$C" | cmp - value; done
    [ "$(field $host repairs)" = 0 ] || die "node $host had to fetch data"
done
for host in 1 2 3; do end $host; done
