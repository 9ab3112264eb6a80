#!/usr/bin/env bash
# release: 0.10.0
# A job refuses the worker of an earlier release, and finishes once that machine runs the same release.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
old=$("$TOP/tests/real/old/build.sh" 0.10.0)
seq 5 >in
"$QFS" mr coordinator --input in --output out --app sort --listen "unix:$WORK/socket" >job.out 2>&1 &
job=$!
expect 1 "run the same release on every machine" "$old" mr worker --wait "unix:$WORK/socket"
"$QFS" mr worker "unix:$WORK/socket"
wait $job || die "the job failed: $(cat job.out)"
cmp in out/part-00000
