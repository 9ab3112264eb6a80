#!/usr/bin/env bash
# limit: 400
# release: 0.14.0
# A restarted or upgraded mount never changes clusters, also if release 0.14.0 started it.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
up
OLD=$OLD PYTHONPATH=$TOP/tests/real/restart:$PYTHONPATH /usr/bin/python3 -B -m unittest -v identity
down
