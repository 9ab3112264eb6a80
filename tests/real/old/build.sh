#!/usr/bin/env bash
# usage: build.sh RELEASE [TARGET...]
# Prints the path of the quorumfs program of release 0.1.0 to 0.6.0. The first call builds it from the git history into
# build-RELEASE, which is in the checkout unless QFS_OLD_DIR names another parent directory. Each TARGET is an additional
# ninja target. Exits with 77 if the history is not available.
set -eu
name=${1:-}
case $name in
0.1.0) release=ac0d5a2ab187ed5e550d3bea793e3868e7c95e9f ;;
0.2.0) release=1018744468b6d8e828136d78611882fb4443b911 ;;
0.3.0) release=6c172198577c1d9145d6e1dbe23e44287335a59f ;;
0.4.0) release=e831fb0cf2c384db728f72ce9b5bc2a799b72641 ;;
0.5.0) release=77b664740599deaa3478d1f617a9cda7a8bc1578 ;;
0.6.0) release=62a66a0980ee4bfbe0fbd41fd0ad5d82c3de98e6 ;;
*) echo "build.sh: the release must be 0.1.0 to 0.6.0, not '$name'" >&2; exit 2 ;;
esac
shift
top=$(cd "$(dirname "$0")/../../.." && pwd)
cache=${QFS_OLD_DIR:-$top}/build-$name

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -f "$cache/build/build.ninja" ]; then
    if ! git -C "$top" cat-file -e "$release" 2>/dev/null; then
        echo "skipped: release $name is not in the git history; run 'git fetch --unshallow'" >&2
        exit 77
    fi
    git -C "$top" archive "$release" | tar -x -C "$cache"
    meson setup "$cache/build" "$cache" -Dtests=false -Ddebug=false -Doptimization=0 >&2
fi
ninja --quiet -C "$cache/build" quorumfs "$@" >&2
echo "$cache/build/quorumfs"
