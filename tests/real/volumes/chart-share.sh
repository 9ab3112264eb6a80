#!/usr/bin/env bash
# limit: 400
# A member of the chart leaves a part of the kubelet's filesystem to pods. Old images do not reduce its share, and a member that
# already has more keeps its data, its snapshots and its writes.
# shellcheck source=tests/real/lib/chart_fixture.sh
. "$TOP/tests/real/lib/chart_fixture.sh"
mkdir -p secrets point /run/member
: >label
mount -t tmpfs -o size=1000M none /run/member
mkdir /run/member/kubelet
fallocate -l 200M /run/member/system
export QUORUMFS_CLUSTER=$C
restart() { umount point; stop_pod; start "$@"; }
start() { start_pod "$@" 2>prepare.log; q mount "$C" "$WORK/point"; }
teardown() { umount -l point; }
shared=(--kubelet /run/member/kubelet --keep-for-pods 30)
share_mib() { echo $(($(grep -oP 'share=\K\d+' /run/quorumfs/node.conf || echo 0) >> 20)); }
free_mib() { df -m --output=avail /run/member | tail -1; }
write() { dd if=/dev/urandom of="point/$1" bs=1M count="$2" conv=fsync; }

say "a filesystem of its own has no share"
start --kubelet "$WORK" --keep-for-pods 30
(($(share_mib) == 0))
q snapshot schedule --hourly 24

say "an upgrade takes nothing from a member that is above the share"
write film 480
sum=$(sha256sum <point/film)
until_ok 60 sh -c "'$QFS' snapshot list | grep hourly"
restart "${shared[@]}"
grep 'only keepFree limits' prepare.log
write more 30
[ "$(sha256sum <point/film)" = "$sum" ]
expect 0 hourly q snapshot list

say "it gets the share once its data is well below that"
q snapshot schedule --off
for name in $(q snapshot list --json | jq -r '.snapshots[].name'); do q snapshot delete "$name"; done
rm point/film point/more
has_little() { (($(free_mib) > 550)); }
until_ok 120 has_little
restart "${shared[@]}"
(($(share_mib) >= 495 && $(share_mib) <= 500))

say "old images do not reduce the share, and a full cluster leaves the pods their part"
fallocate -l 400M /run/member/images
restart "${shared[@]}"
(($(share_mib) >= 495))
rm /run/member/images
expect 1 'No space' write film 900
(($(stat -c %s point/film) > 350 << 20 && $(free_mib) >= 300))
restart "${shared[@]}"
expect 1 'No space' write more 100
(($(free_mib) >= 300))

say "the advised value gives the member more"
until_ok 60 sh -c "'$QFS' status | tr -s '\n ' ' ' | grep 'lower value keepForPods'"
restart --kubelet /run/member/kubelet --keep-for-pods 10
until_ok 60 write more 100
umount point
stop_pod
