#!/usr/bin/env bash
# limit: 400
# writeback: yes
# tier: gate
# Programs on a mount with -o inotify get events for the changes of other mounts and of kv.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
PYTHONPATH=$TOP/tests/real/restart:$TOP/tests/real/inotify:$PYTHONPATH /usr/bin/python3 -B -m unittest -v events
down
