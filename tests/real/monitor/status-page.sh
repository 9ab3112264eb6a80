#!/usr/bin/env bash
# limit: 300
# The status page in headless Chromium: live charts, a leader change, and mount names that contain HTML or are not UTF-8.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
needs chromium chromedriver
isolate --net
up --http 127.0.0.1:7180
for name in '<img/src=x/onerror=alert(1)><b>"&amp;' $'caf\xe9'; do
    mkdir -p "$WORK/$name"
    q mount -o writeback,soft "$D" "$WORK/$name"
done
HOME=$WORK TMPDIR=/run chromedriver --port=9515 --silent &
until_ok 60 bash -c ': </dev/tcp/127.0.0.1/9515'
python3 "$TOP/tests/real/monitor/status_page.py" http://127.0.0.1:9515 http://127.0.0.1:7180/ "$D"
