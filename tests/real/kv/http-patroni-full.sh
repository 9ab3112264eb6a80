#!/usr/bin/env bash
# limit: 900
# Patroni keeps its primary while the cluster is full of files, and while other programs have filled its disks. It
# also fails over during the shortage.
# shellcheck source=tests/real/lib/patroni.sh
. "$TOP/tests/real/lib/patroni.sh"
. "$TOP/tests/real/lib/remedy.sh"
serve_machines node,size=300M
start_database

# The value is too large for the reserve.
put() { api 2 "kv/probe/$RANDOM" -X PUT -d "$(printf %04097d 0)" --fail-with-body; }
refuses_puts() { put 2>&1 | grep -Eqi "space|full"; }
# The space of overwritten data returns late, so it takes several passes.
fills_up() {
    local size
    for size in 1M 64K 4K; do
        dd if=/dev/zero of="$M/filler" bs=$size oflag=append conv=notrunc status=none 2>&1 | grep -q "No space left" || return
    done
    refuses_puts
}
fill_cluster() { until_ok 120 fills_up; }
fill_disk() { expect 1 "No space left" dd if=/dev/zero of="$D/n$1/foreign" bs=64K oflag=append conv=notrunc; }
release() {
    rm -f "$D"/n?/foreign "$M/filler"
    until_ok 30 put
    healthy
}

say "a user fills the cluster"
keeps_primary 1 fill_cluster fill_cluster
release

say "another program fills the leader's disk"
node=$(leader)
fill_disk_of_leader() { fill_disk "$node"; }
cause_shortage() {
    fill_disk_of_leader
    until_ok 60 is_short
}
# The member notices the shortage at the latest when it needs a new segment.
is_short() {
    dd if=/dev/zero of="$M/filler" bs=1M count=8 conv=fsync status=none
    has_remedy '[a-z-]*(full|space)[a-z-]*' ''
}
keeps_primary 1 cause_shortage fill_disk_of_leader
release

say "other programs fill every disk, and a user takes what the nodes had prepared"
fill_everything() {
    for node in 1 2 3; do fill_disk $node; done
    fill_cluster
}
keeps_primary 1 fill_everything fill_everything

say "renewals go on although they take more space than the log has"
renew_for_a_day() { api 1 "session/renew/$(holder 1 $LEADER_KEY)?[1-35000]" -X PUT --fail --fail-early >/dev/null; }
keeps_primary 1 renew_for_a_day fill_everything

say "the primary crashes meanwhile, and the other server takes over"
crash_database 1
takes_over() { fill_everything && holds_leader_key 2; }
until_ok 90 takes_over
becomes_primary 2
release
start_patroni 1
follows 1
never_two_primaries
