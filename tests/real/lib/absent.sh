# shellcheck shell=bash
# absent.sh - for the cases in which a mount with -o quickstat has no cluster.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"

has_no_lease() { ! timeout 1 ls "$1"; }

# Under the name of a viewer, these programs print the last known replies instead of waiting. The paths are relative,
# because other users cannot pass the parent of $WORK.
VIEW_STAT=viewers/ls VIEW_PYTHON=viewers/df
export VIEW_STAT VIEW_PYTHON
mkdir -m 755 viewers
ln -s "$(command -v stat)" "$VIEW_STAT"
ln -s /usr/bin/python3 "$VIEW_PYTHON"
