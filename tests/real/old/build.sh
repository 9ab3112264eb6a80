#!/usr/bin/env bash
# usage: build.sh RELEASE
# Prints the path of the quorumfs program of an earlier release, in build-RELEASE/ of the checkout. The program is built
# from the git history once, and kept for other checkouts in ~/.cache/quorumfs/. Exits with 77 if the history is not
# available.
set -eu
name=${1:-}
case $name in
e6c40c7) release=e6c40c7ee6e57aaceb4258d2d3e2dec8a3d39b15 ;; # the first commit whose data must open
0.1.0) release=ac0d5a2ab187ed5e550d3bea793e3868e7c95e9f ;;
0.2.0) release=1018744468b6d8e828136d78611882fb4443b911 ;;
0.3.0) release=6c172198577c1d9145d6e1dbe23e44287335a59f ;;
0.4.0) release=e831fb0cf2c384db728f72ce9b5bc2a799b72641 ;;
0.5.0) release=77b664740599deaa3478d1f617a9cda7a8bc1578 ;;
0.6.0) release=62a66a0980ee4bfbe0fbd41fd0ad5d82c3de98e6 ;;
0.7.0) release=6c67817b337933a00c846482406cd4af08280de0 ;;
0.8.0) release=421037f446f75c37077fd6aec25b5e8e8259ab05 ;;
0.9.0) release=74fab0f7174f72e75a30ee97e71238b746811106 ;;
0.10.0) release=0b80bcf22ea4d95f5b89ac97492b4ca51c00cb5f ;;
0.11.0) release=4e7da6a20b3e45c2da71e5aadf6a71d35a7b824c ;;
0.12.0) release=20f9c5f86cbae7d2b89cd33cd4ffa9515b804542 ;;
0.13.0) release=9bd8a3bcbaab98a96931bec2e591d29dd7342ef8 ;;
0.14.0) release=3a0ffabf45c7471b3683fdeb42300872f0989ac1 ;;
*) echo "build.sh: the release must be e6c40c7, or 0.1.0 to 0.14.0, not '$name'" >&2; exit 2 ;;
esac
# The runner builds the releases that the cases declare before it starts any of them.
if [ "${QFS_DECLARED_RELEASE:-$name}" != "$name" ]; then
    echo "FAILED: this case runs release $name, so it needs the header '# release: $name'" >&2
    exit 2
fi
top=$(cd "$(dirname "$0")/../../.." && pwd)
program=$top/build-$name/quorumfs

# build DIRECTORY stores the program there.
build() {
    if ! git -C "$top" cat-file -e "$release" 2>/dev/null; then
        echo "skipped: release $name is not in the git history; run 'git fetch --unshallow'"
        exit 77
    fi
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    git -C "$top" archive "$release" | tar -x -C "$scratch"
    meson setup "$scratch/build" "$scratch" -Dtests=false -Ddebug=false -Doptimization=0
    ninja --quiet -C "$scratch/build" quorumfs
    publish "$scratch/build/quorumfs" "$1/quorumfs"
}
# publish SOURCE TARGET never lets another process see a partial copy.
publish() {
    install -D "$1" "$2.$$"
    mv "$2.$$" "$2"
}

if [ ! -x "$program" ]; then
    # A program depends on the libraries of its distribution, which the compiler's version identifies.
    cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorumfs/releases/$release-$(uname -m)-$(cc -dumpversion)
    [ -x "$cache/quorumfs" ] || build "$cache" >&2
    publish "$cache/quorumfs" "$program"
fi
echo "$program"
