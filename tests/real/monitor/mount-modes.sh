#!/usr/bin/env bash
# The status page shows the mode of a mount under each new leader, also one from which the mount has been reading.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
start_hosts
mount_on 2 -o writeback,soft
mount_on 3
page_shows_modes() {
    python3 - "$1" <<'EOF'
import json, sys, urllib.request
page = json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://10.77.0.1:7180/status.json"))
assert page["leader"] == int(sys.argv[1])
assert sorted(mount["mode"] for mount in page["mount_details"]) == ["default", "write-back, soft"]
EOF
}
for member in 1 2 3 1 2; do
    head -c 100K /dev/urandom >"$WORK/m2/file"
    cmp "$WORK/m2/file" "$WORK/m3/file"
    say "node $member leads"
    until_ok 30 q transfer -C "$C" $member
    until_ok 20 page_shows_modes $member
done
