#!/usr/bin/env bash
# limit: 200
# Many readers of cached data take little of a node's memory, and the threads that compress take little address space.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
tuning=()
addr() { echo "unix:$D/n$1.sock"; }
make_cluster --by-hand node
mib_of() { awk -v name="$2:" '$1 == name { print int($2 / 1024) }' "/proc/$1/status"; }
seq 3000000 >text
for name in a b c; do dd if=text of="$M/$name" bs=1M conv=fsync status=none; done

say "six mounts read three files each"
cat "$D"/n1/seg-* >/dev/null
before=$(mib_of "$(pid_of 1)" VmData) readers=()
for n in 1 2 3 4 5 6; do mount_cluster "$WORK/reader$n"; done
prlimit --pid "$(pid_of 1)" --data=$(((before + 110) << 20))
for file in reader?/{a,b,c}; do
    dd if="$file" bs=1M status=none | within 60 cmp text &
    readers+=($!)
done
for pid in "${readers[@]}"; do wait "$pid"; done

say "a mount compresses"
q compression on -C "$C"
mount_cluster "$WORK/writer"
writer=$(pgrep -f -- "$WORK/writer$" | while read -r pid; do echo "$(mib_of "$pid" VmSize) $pid"; done | sort -n | tail -1)
dd if=text of=writer/packed bs=1M conv=fsync status=none
cmp text "$M/packed"
grown=$(($(mib_of "${writer#* }" VmPeak) - ${writer% *}))
((grown < 48)) || die "the mount's address space has grown by $grown MiB"
