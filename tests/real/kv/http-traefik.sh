#!/usr/bin/env bash
# limit: 300
# Traefik follows its keys, whether they change over HTTP or on a mount, and also after its gateway or the leader has failed.
# shellcheck source=tests/real/lib/peers.sh
. "$TOP/tests/real/lib/peers.sh"
require traefik consul curl vim
URL=traefik/http/services/shop/loadbalancer/servers/0/url

for port in 8080 8081; do
    mkdir $port
    echo "served by $port" >$port/index.html
    launch "web$port" 1 python3 -m http.server --bind 127.0.0.1 --directory $port $port
done
shop_says() { on 1 curl -sS --max-time 5 -H "Host: shop.example" 127.0.0.1:8000 | grep -q "$1"; }

start_traefik() {
    configuration Traefik 1 >traefik.yml
    cat >>traefik.yml <<'S'
global: {checkNewVersion: false, sendAnonymousUsage: false}
entryPoints: {web: {address: "127.0.0.1:8000"}}
S
    launch traefik 1 traefik --configFile traefik.yml
}

check() {
    start_traefik
    until_ok 60 shop_says "404 page not found"
    client2 bash -ec "$(recipe Traefik 2)"
    until_ok 60 shop_says "served by 8080"
    printf http://127.0.0.1:8081 >"$M/services/$URL"
    until_ok 30 shop_says "served by 8081"
    rm -r "$M/services/traefik/http/routers"
    until_ok 30 shop_says "404 page not found"
    finish traefik
}
on_both_setups check

say "the gateway is killed, and a key changes before it is back"
client2 bash -ec "$(recipe Traefik 2)"
start_traefik
until_ok 60 shop_says "served by 8080"
finish gateway1 KILL
client2 consul kv put $URL http://127.0.0.1:8081
shop_says "served by 8080"
serve 1 "$WORK/m1"
until_ok 60 shop_says "served by 8081"

say "the leader is killed"
kill_leader
client2 consul kv put $URL http://127.0.0.1:8080
until_ok 60 shop_says "served by 8080"

say "the manual's vim is open while Traefik starts, and then saves"
cat >edit.vim <<'S'
%s/8080/8081/
call writefile([], $WORK . "/editing")
while !filereadable($WORK . "/save") | sleep 100m | endwhile
wq
S
editing=$(recipe "Editing keys on a mount" | sed "s|/mnt/quorumfs|$M|")
WORK=$WORK bash -ec "$editing --not-a-term -S edit.vim" </dev/null >vim.log 2>&1 &
editor=$!
until_ok 30 test -e "$WORK/editing"
expect 0 '^url$' echo "$(ls -Am "$M/services/${URL%/*}")"
finish traefik
start_traefik
until_ok 60 shop_says "served by 8080"
touch "$WORK/save"
exits_with 0 $editor
until_ok 30 shop_says "served by 8081"
printf http://127.0.0.1:8081 | cmp - "$M/services/$URL"
