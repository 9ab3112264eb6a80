# shellcheck shell=bash
# page.sh - checks what a node's HTTP server shows. Source it after net.sh.
command -v curl >/dev/null || skip "curl is not installed"

# has_metric HOST:PORT PATTERN
has_metric() { grep -Eq "^quorumfs_$2\$" <<<"$(curl -s --noproxy '*' -m 20 "http://$1/metrics")"; }

# page_shows HOST:PORT SELECTOR PATTERN... waits until each element of the status page has a text that matches.
page_shows() {
    if ! command -v chromedriver >/dev/null; then
        echo "skipped: status-page: chromedriver is not installed"
        return
    fi
    HOME=$WORK TMPDIR=/run chromedriver --port=9515 --silent &
    local driver=$!
    until_ok 60 bash -c ': </dev/tcp/127.0.0.1/9515'
    python3 -B "$TOP/tests/real/monitor/page_shows.py" http://127.0.0.1:9515 "http://$1/" "${@:2}"
    kill $driver
    wait $driver || true
}
