# shellcheck shell=bash
# Helpers for the cases about the mount's cache. Source lib.sh first.

# stat_of KEY prints one number of `quorumfs stats` for the mount $M.
stat_of() { q stats "$M" --json | sed -n "s/^  \"$1\": \([0-9]*\),/\1/p"; }
equal() { [ "$1" = "$2" ] || die "got '$1', expected '$2'"; }
