# shellcheck shell=bash
# key_fixture.sh - what the fixture of keys and its test share. The cluster has a fixed path, because the fixture records it.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/gateway.sh
. "$TOP/tests/real/lib/gateway.sh"
isolate
cd "$WORK" || exit
D=/run/cluster
C=$D
M=$D/mnt
# shellcheck disable=SC2034 # The scripts that source this file use it.
LONGEST_NAME=$(printf %0255d 7)

serve_keys() { gateway a --token-file "$WORK/token" --node-name host1; }
keys_and_sessions() { api a GET 'kv/?recurse' && api a GET session/list; }
