#!/usr/bin/env bash
# Prints the path of a quorumfs 0.1.0 binary. The first call builds it from the git history into a cache directory, which
# is build-0.1.0 in the checkout unless QFS_OLD_DIR names another one. Further arguments are additional ninja targets.
# Exits with 77 if the history is not available.
set -eu
release=ac0d5a2ab187ed5e550d3bea793e3868e7c95e9f
top=$(cd "$(dirname "$0")/../../.." && pwd)
cache=${QFS_OLD_DIR:-$top/build-0.1.0}

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -f "$cache/build/build.ninja" ]; then
    if ! git -C "$top" cat-file -e "$release" 2>/dev/null; then
        echo "skipped: release 0.1.0 is not in the git history; run 'git fetch --unshallow'" >&2
        exit 77
    fi
    git -C "$top" archive "$release" | tar -x -C "$cache"
    meson setup "$cache/build" "$cache" -Dtests=false -Ddebug=false -Doptimization=2 >&2
fi
ninja --quiet -C "$cache/build" quorumfs "$@" >&2
echo "$cache/build/quorumfs"
