#!/usr/bin/env bash
# limit: 400
# writeback: yes
# curl, `consul kv`, `consul watch` and `consul lock` work as the manual says, and the keys of a real Consul can be imported.
# shellcheck source=tests/real/lib/peers.sh disable=SC2016
. "$TOP/tests/real/lib/peers.sh"
require consul curl jq

say "a real Consul exports its keys"
real() { on 3 env CONSUL_HTTP_ADDR=127.0.0.1:8500 "$@"; }
launch consul 3 consul agent -dev -bind 127.0.0.1 -client 127.0.0.1 -hcl 'disable_update_check = true connect { enabled = false }'
until_ok 60 real consul kv put old/plain value
head -c 500K /dev/urandom >binary
real consul kv put old/binary @binary
real consul kv put -flags 18446744073709551615 old/flags "all set"
for key in old old/folder/ old/plain/below "old/a b+c?d" old/ü; do real consul kv put "$key" "$key"; done
real consul kv put old/empty
real bash -ec "$(recipe "Moving from Consul")"
[ "$(jq length keys.json)" = 9 ] || die "the export is incomplete"
finish consul

check_import() {
    cp "$WORK/keys.json" .
    client1 bash -ec "$(recipe "Moving from Consul" 2)"
    client2 consul kv export | cmp - keys.json
    cmp "$M/services/old/binary" "$WORK/binary"
    grep -qx old/plain/below "$M/services/old/plain/below"
    grep -qx value "$M/services/old/plain/.quorumfs-value"
    grep -qx old/folder/ "$M/services/old/folder/.quorumfs-folder"

    jq '[.[0] | .key = ("new/first", "new/.quorumfs-x", "new/last")]' "$WORK/keys.json" >keys.json
    expect 1 'new/.quorumfs-x.*400' client1 bash -ec "$(recipe "Moving from Consul" 2)"
    sed -i s/.quorumfs-x/renamed/ keys.json
    client1 bash -ec "$(recipe "Moving from Consul" 2)"
    [ "$(client2 consul kv get -keys new/ | xargs)" = "new/first new/last new/renamed" ] || die "the import is incomplete"
}

# Each command prints what its comment says.
check_curl() {
    recipe curl | sed "s|/mnt/quorumfs|$M|; s/ # .*/; echo/" | client1 bash -eo pipefail | grep . >printed
    recipe curl | sed -n 's/.* # //p' | diff - printed
}

check_kv() {
    local index
    expect 0 '^8080$' client1 bash -ec "$(recipe "consul kv")"
    index=$(client2 consul kv get -detailed web/port | awk '$1 == "ModifyIndex" { print $2 }')
    client2 consul kv put -cas -modify-index "$index" web/port 8081
    expect 1 "CAS failed" client1 consul kv put -cas -modify-index "$index" web/port 8082
    expect 0 '^8081$' cat "$M/services/web/port"
    client1 consul kv delete -recurse old/
    expect 0 '^old:old$' client2 consul kv get -recurse old
    expect 1 "No key exists" client2 consul kv get old/plain
    expect 1 403 client1 consul kv get -token wrong -token-file /dev/null web/port
}

has_seen() { [ "$(tail -1 seen)" = "$1" ]; }
check_watch() {
    printf '#!/bin/sh\njq -r %q >>seen\n' '[.[]? | .Key + "=" + (.Value // "" | @base64d)] | join(" ")' >reload
    chmod +x reload
    launch watch 2 client2 bash -c "exec $(recipe "consul watch")"
    until_ok 30 has_seen web/port=8081
    client1 consul kv put web/host a
    until_ok 30 has_seen "web/host=a web/port=8081"
    printf 80 >"$M/services/web/port"
    until_ok 30 has_seen "web/host=a web/port=80"
    rm "$M/services/web/host"
    until_ok 30 has_seen web/port=80
    finish watch
}

# The report runs until the file `stop.NAME` exists, or until it is terminated.
write_report() {
    cat >report <<'S'
#!/bin/sh
trap 'echo "end $NAME" >>runs; exit' TERM
echo "start $NAME" >>runs
until [ -e "stop.$NAME" ]; do sleep 0.1; done
echo "end $NAME" >>runs
S
    chmod +x report
    : >runs
}
# contend NAME HOST [OPTION]
contend() { launch "lock-$1" "$2" "client$2" env "NAME=$1" bash -c "exec $(recipe "consul lock" | sed "s/ lock / lock ${3:-} /")"; }
runs_are() { [ "$(xargs <runs)" = "$1" ]; }
sessions_are() { [ "$(api 2 session/list | jq length)" = "$1" ]; }
release() {
    touch "stop.$1"
    exits_with 0 "$(<"$WORK/lock-$1.pid")"
    rm "$WORK/lock-$1.pid"
}

check_lock() {
    write_report
    contend a 1
    until_ok 30 runs_are "start a"
    contend b 2
    until_ok 30 sessions_are 2
    expect 1 "Lock acquisition failed|timeout" client2 consul lock -timeout 1s locks/report true
    release a
    until_ok 30 runs_are "start a end a start b"
    release b

    : >runs
    contend c 1 "-n 2"
    until_ok 30 runs_are "start c"
    contend d 2 "-n 2"
    until_ok 30 runs_are "start c start d"
    contend e 1 "-n 2"
    expect 1 "Lock acquisition failed|timeout" client2 consul lock -n 2 -timeout 1s locks/report true
    release c
    until_ok 30 runs_are "start c start d end c start e"
    release d
    release e
}

check_all() {
    check_import
    check_curl
    check_kv
    check_watch
    check_lock
}
on_both_setups check_all

say "a holder that is cut off stops before the next one starts"
: >runs
contend f 1
until_ok 30 runs_are "start f"
contend g 2
partition add 1
until_ok 30 is_cut_off 1
until_ok 120 grep -q "start g" runs
runs_are "start f end f start g" || die "the runs overlap: $(xargs <runs)"
partition del 1
release g
