#!/usr/bin/env bash
# limit: 200
# `disk add` says when a disk adds no space, and why. df is the judge.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node,size=400M node,size=400M node,size=400M
has_grown() { (($(df -BM --output=avail "$M" | tail -1 | tr -dc 0-9) > 400)); }
would_help() { said=$(q disk add "$WORK/disk3" --dir m3 --dry-run 2>&1) && [[ $said != *" adds "* ]]; }
for n in 1 2 3; do filesystem "$WORK/disk$n" 2G; done

for n in 1 2; do
    expect 0 "disk$n adds no space for now, because each byte has 3 copies" q disk add "$WORK/disk$n" --dir "m$n"
done
until_ok 30 would_help
refute has_grown
mkdir disk3/first disk3/second
q disk add "$WORK/disk3/first" --dir m3
until_ok 30 has_grown

touch disk3/second/use-this-filesystem
expect 0 "adds no space, because it is on the same filesystem as .*first" q disk add "$WORK/disk3/second" --dir m3
expect 0 "same filesystem as .*first" q disk add "$WORK/disk3/not-yet-made" --dir m3 --dry-run
