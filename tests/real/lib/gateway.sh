# shellcheck shell=bash
# gateway.sh - starts `kv serve` and talks to it with curl. Source it after lib.sh or another library.
command -v curl >/dev/null || skip "this case needs curl"
unset {http,all}_proxy {HTTP,ALL}_PROXY

# start_gateway NAME COMMAND... runs a `kv serve` until it has printed its variables. Its log is $WORK/NAME.log.
start_gateway() {
    : >"$WORK/$1.env"
    "${@:2}" >"$WORK/$1.env" 2>>"$WORK/$1.log" &
    echo $! >"$WORK/$1.pid"
    until_ok 30 grep -q ^CONSUL_HTTP_TOKEN_FILE= "$WORK/$1.env"
}
# gateway NAME [OPTION...] serves /services of the cluster $C on a free port.
gateway() { start_gateway "$1" "$QFS" kv serve /services -C "$C" --listen 127.0.0.1:0 "${@:2}"; }
stop_gateway() {
    kill "$(<"$WORK/$1.pid")"
    exits_with 0 "$(<"$WORK/$1.pid")"
    rm "$WORK/$1.pid"
}
kill_gateway() {
    kill -9 "$(<"$WORK/$1.pid")"
    exits_with 137 "$(<"$WORK/$1.pid")"
    rm "$WORK/$1.pid"
}
# printed NAME VARIABLE
# shellcheck source=/dev/null
printed() { (. "$WORK/$1.env" && echo "${!2}"); }
token() { cat "$(printed "$1" CONSUL_HTTP_TOKEN_FILE)"; }

# api NAME METHOD PATH [CURL_OPTION...] prints the body of the response, a space and its status.
api() {
    local address socket=()
    address=$(printed "$1" CONSUL_HTTP_ADDR)
    [[ $address != unix://* ]] || { socket=(--unix-socket "${address#unix://}") address=localhost; }
    curl -sS --max-time "$(deadline 90)" -w ' %{http_code}\n' -H "X-Consul-Token: $(token "$1")" "${socket[@]}" \
        -X "$2" "http://$address/v1/$3" "${@:4}"
}
# answers PATTERN NAME METHOD PATH [CURL_OPTION...] is a condition, and `gets` with the same arguments requires it.
answers() { api "${@:2}" | grep -Eq -- "$1"; }
gets() { expect 0 "$1" api "${@:2}"; }
# puts NAME KEY VALUE; the key may have parameters.
puts() { gets '^true 200$' "$1" PUT "kv/$2" --data-binary "$3"; }
# new_session NAME JSON prints its id.
new_session() { api "$1" PUT session/create -d "$2" | grep -Eo '[0-9a-f-]{36}'; }

# watch_key NAME QUERY starts a blocking query from the present index, and `woken PATTERN` requires its response.
watch_key() {
    local index
    index=$(api "$1" GET "kv/$2" -o /dev/null -D - | sed -n 's/^X-Consul-Index: \([0-9]*\).*/\1/p')
    api "$1" GET "kv/$2&index=${index:?}&wait=10m" >"$WORK/watched" &
    watcher=$!
    sleep 0.2
    still_waits
}
still_waits() { [ ! -s "$WORK/watched" ] || die "the blocking query has returned: $(<"$WORK/watched")"; }
woken() {
    exits_with 0 "$watcher"
    expect 0 "$1" cat "$WORK/watched"
}
