#!/usr/bin/env bash
# limit: 300
# The bulk suite runs each kind of load and compares two builds, and bench/bulkload notices wrong data.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
build=$(dirname "$QFS")
"$TOP/bench/run" bulk "$WORK/out" --build-dir "$build" --baseline "$build" --data-dir "$WORK" --scale 0.02 --rounds 1 \
    --systems default,old --rows read_cold,read_cached,write_wb_lz4,small_8,randwrite_threads,mixed_32 >table
expect 0 '^6$' grep -Ec '\| default( \| [0-9,.]+ \([0-9.]+x\)){3} \| (n[123]|mount) ' table

head -c 1M /dev/zero >pattern
load() { "$build/bench/bulkload" "$1" file pattern 2 100 1 1; }
damage() { printf x | dd of=file bs=1 seek="$1" conv=notrunc status=none; }
load write
expect 0 '^units=2 ' load verify
damage 5000
expect 1 'wrong data at byte 4096' load verify
damage 8192
expect 1 'wrong data at byte 8192' load read
