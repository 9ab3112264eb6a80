#!/usr/bin/env bash
# `status` names the files with kept pages, but the HTTP server only counts them.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
PAGE=127.0.0.1:7180
make_cluster --http=$PAGE node
q volume create "$M/small" --size 1M
truncate -s 2M "$M/small/private-name"
python3 -c 'import mmap, os, sys
mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0).write(b"k" * 2**21)' "$M/small/private-name"

page_warns() { curl --silent --fail $PAGE/status.json $PAGE/metrics >served && grep -q "refuses the data" served; }
until_ok 30 page_warns
refute grep private-name served
grep -q "refuses the data of 1 file" served
expect '[0-9]' /small/private-name q status -C "$C"
rm "$M/small/private-name"
