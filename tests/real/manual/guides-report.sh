#!/usr/bin/env bash
# limit: 400
# The guide to a nightly report works as written for an ordinary user, and each night reads only the new log.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
duckdb=$(PATH=$TOP/build-peers/bin:$PATH command -v duckdb) || die "duckdb is missing; run scripts/setup --tests"
printf '#!/bin/sh\nexec /srv/duckdb/bin/duckdb "$@"\n' | install /dev/stdin /usr/bin/duckdb
on 1 "mkdir /srv/duckdb; mount --bind ${duckdb%/bin/*} /srv/duckdb"
form_cluster
add_user ann
on 1 "mkdir /mnt/quorumfs/{logs,orders}; echo unfinished >/mnt/quorumfs/logs/access.log"

# add_log DAY STATUS... gives that day of January a request with each status.
add_log() {
    printf "192.0.2.7 - - [$1/Jan/2027:10:00:00 +0100] \"GET /a b,c HTTP/1.1\" %s 512 \"-\" \"curl (x 503 y)\"\n" "${@:2}" |
        on 2 "gzip >/mnt/quorumfs/logs/access.log-202701$1.gz"
}
night() { on_as ann 1 "PATH=/usr/bin:/bin sh -c '$(sed -n 's/^    30 2 \* \* \* //p' "$TOP/docs/guides/nightly-report.md" | grep .)'"; }
report() { on 3 "cat /mnt/quorumfs/ann/report/part-00000"; }

add_log 04 200 200 200
add_log 05 200 500 200
listing_of nightly-report "Summarize each log once" | on_as ann 1 "cat >/mnt/quorumfs/ann/daily.py"
listing_of nightly-report "Write the report" | on_as ann 1 "cat >/mnt/quorumfs/ann/nightly.sh"
guide nightly-report "Ask a first question" "Write the report"

say "a good night prints nothing, and keeps the days of a deleted log"
add_log 06 502 200 503
expect 0 '^$' night
guide nightly-report "Run it every night"
report >before
on 2 "rm /mnt/quorumfs/logs/*04.gz"
expect 0 '^$' night
report | cmp - before

say "a bad night prints the cause, and keeps the report"
add_log 07 garbage
expect 0 'the command failed on .*20270107' night
report | cmp - before

on 1 "cd /mnt/quorumfs/orders; duckdb -c \"copy (from values ('Oslo', 3), ('Rome', 5) t(town, units)) to 'may.parquet'\"
    cp may.parquet \"ann's.parquet\""
guide nightly-report "Read Parquet files"
on 2 "cd /mnt/quorumfs/ann/orders; cmp may.csv \"ann's.csv\""
