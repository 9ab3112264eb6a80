#!/usr/bin/env bash
# limit: 600
# writeback: yes
# Programs lose nothing while a cluster of one machine is full of its own data, or of another program's.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/matrix.sh"
make_cluster node,size=300M
start_programs

# A node can gain one more segment a few seconds after its first refusal.
fill_twice() {
    fill_cluster
    sleep 5
    fill_cluster
}
survive "the cluster's bytes" fill_twice '.*' empty_cluster

# The node first uses up the segments that it has prepared.
fill_disk() {
    expect 1 'No space left' cp /dev/zero "$D/n1/foreign"
    fill_cluster
}
empty_disk() { rm "$D/n1/foreign" "$M/filler"; }
survive "another program's bytes on the only disk" fill_disk '.*' empty_disk
finish_programs
