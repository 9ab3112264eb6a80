#!/usr/bin/env bash
# limit: 400
# writeback: yes
# The mirror that lsyncd keeps of a mount with -o inotify equals its source, whoever else looks at the files.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
PYTHONPATH=$TOP/tests/real/restart:$TOP/tests/real/inotify:$PYTHONPATH /usr/bin/python3 -B -m unittest -v mirror
down
