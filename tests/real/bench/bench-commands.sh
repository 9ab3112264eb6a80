#!/usr/bin/env bash
# tier: long
# Every row of the suites `commands`, `snapshots`, `untuned`, `shell` and `limit` runs. No speed is required.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
chmod a+rx "$WORK/.." # Some rows work as an ordinary user.
bench() { "$TOP/bench/run" "$1" "$WORK/out" --build-dir "$(dirname "$QFS")" --data-dir "$WORK" --scale 0.02 "${@:2}"; }
expect 0 '^\| volume-import \| [1-9]' bench commands
expect 0 'every 10s --keep 1` \| [0-9]' bench snapshots --rounds 1
expect 0 '^\| pgbench -S \| exclusive' bench untuned --systems tls --rounds 1
grep 'kv list --values' <<<"$said"
expect 0 '^\| sixteen writers \| Default' bench shell --systems default,volume,writeback --flush 1 --leader other
grep '^| Write-back | [0-9.]*x' <<<"$said"
grep '^| Write-back volume | [0-9.]*x' <<<"$said"
expect 0 '^\| Default; the leader is on another host \| [0-9]' bench limit --leader other # It runs bench/limit_stage.
