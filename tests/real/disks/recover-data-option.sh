#!/usr/bin/env bash
# tier: gate
# A data directory outside --dir does not lead to its machine's settings, so recover names the path that does.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net
q init --dir "$D" --data "$WORK/disk" --address 127.0.0.1 --no-mount >/dev/null
q kv put -C "$D" key value
down

expect 2 "give its link DIR/nID" q recover --from-survivor "$WORK/disk"
expect 2 "from-survivor is required" q recover --address 127.0.0.1:7100
expect 0 "quorumfs up --dir $D" q recover --from-survivor "$D/n1" --yes
q up --dir "$D"
expect 0 '^value$' q kv get -C "$D" key
down
