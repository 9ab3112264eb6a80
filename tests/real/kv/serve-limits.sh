#!/usr/bin/env bash
# Each limit of `kv serve` gives a quick refusal, under a cap on memory. Thousands of blocking queries fit, and those of
# departed clients end.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/gateway.sh"
ulimit -n 8192 2>/dev/null || skip "this case needs 8,192 open files"
up --no-mount
gateway a
prlimit --pid "$(<"$WORK/a.pid")" --data=$((384 << 20))
ADDRESS=$(printed a CONSUL_HTTP_ADDR) TOKEN=$(token a) GATEWAY_PID=$(<"$WORK/a.pid") \
    python3 "$TOP/tests/real/kv/serve_limits.py" -v
stop_gateway a
