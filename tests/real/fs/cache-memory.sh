#!/usr/bin/env bash
# limit: 180
# The default cache size follows a cgroup's limit, a second pass comes from the cache, and starting a program keeps
# the pages of its running copies.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/cache.sh
. "$TOP/tests/real/lib/cache.sh"
MIB=$((1024 * 1024))
up
cd "$WORK" || exit

# default_cache LINE FILE=VALUE...: prints the default in MiB for a mount with that line in /proc/self/cgroup and those
# files in /sys/fs/cgroup.
default_cache() {
    local file
    rm -rf groups
    mkdir -p groups limited
    echo "$1" >membership
    for file in "${@:2}"; do
        mkdir -p "groups/$(dirname "${file%=*}")"
        echo "${file#*=}" >"groups/${file%=*}"
    done
    mount --bind groups /sys/fs/cgroup
    sh -ec 'mount --bind membership /proc/$$/cgroup; exec "$@"' - "$QFS" mount "$D" limited
    umount /sys/fs/cgroup
    echo $(($(M=limited stat_of cache_limit_bytes) / MIB))
    umount limited
}
say "cgroup limits"
equal "$(default_cache 0::/a/b a/b/memory.max=max a/memory.max=$((256 * MIB)))" 32
equal "$(default_cache 0::/a a/memory.max=$((256 * MIB)) a/memory.high=$((128 * MIB)))" 16
equal "$(default_cache 4:cpu,memory:/not/visible memory/memory.limit_in_bytes=$((64 * MIB)))" 8
equal "$(default_cache 0::/ memory.max=$MIB)" 1
(($(default_cache 0::/a a/memory.max=max b/memory.max=$MIB) > 32)) || die "the limit of another group was applied"

say "a container that shows its limit only in /proc/meminfo"
printf '%s: %s kB\n' MemTotal 262144 MemAvailable 240000 >meminfo
mount --bind meminfo /proc/meminfo
equal "$(default_cache 0::/ memory.max=max)" 32
umount /proc/meminfo

say "streaming"
second_mount
truncate -s 100M "$M/big"
cat m2/big >/dev/null
(($(M=m2 stat_of cache_bytes) > 80 * MIB)) || die "the first pass did not stay in the cache"

say "idle data goes only when the machine is short of memory"
sleep 37
(($(M=m2 stat_of cache_bytes) > 80 * MIB)) || die "idle data did not stay in the cache"
has_shrunk() { (($(M=m2 stat_of cache_bytes) < 8 * MIB)); }
printf '%s: %s kB\n' MemTotal 4000000 MemAvailable 600000 >meminfo
mount --bind meminfo /proc/meminfo
until_ok 30 has_shrunk
umount /proc/meminfo

say "program starts"
command -v cc >/dev/null || skip "this case needs cc"
echo 'const char library_table[4 << 20] = {VALUE};' >library.c
cc -shared -fPIC -DVALUE=1 -o libtable.so library.c
cc -shared -fPIC -DVALUE=2 -o libtable.new library.c
cc -fPIC -o program "$TOP/tests/real/fs/resident.c" -L. -ltable -Wl,-rpath,"$WORK/m2"
cp libtable.so program "$M"
equal "$(m2/program m2/program)" "$(printf 'value 1\ndropped 0')"
cp libtable.new "$M/libtable.so"
equal "$(m2/program)" "value 2"

say "a program that reads the library itself still bypasses the page cache"
requests() { q stats m2 --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["operations"]["read"]["count"])'; }
before=$(requests)
python3 -c 'import os; f = os.open("m2/libtable.so", os.O_RDONLY); [os.pread(f, 1, 0) for _ in range(100)]'
if printf '%s\n' 6.6 "$(uname -r)" | sort -VC; then equal $(($(requests) - before)) 100; fi
