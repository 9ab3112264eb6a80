#!/usr/bin/env bash
# limit: 400
# writeback: gate
# tier: gate
# Programs keep running when the mount process is killed, and ending a mount stays easy.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
PYTHONPATH=$TOP/tests/real/restart:$PYTHONPATH /usr/bin/python3 -B -m unittest -v crash
down
