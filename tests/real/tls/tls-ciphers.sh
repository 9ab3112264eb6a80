#!/usr/bin/env bash
# limit: 300
# A connection uses ChaCha20 if either side lacks AES instructions, and AES otherwise. QEMU emulates the processors.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
if [ "$(uname -m)" != x86_64 ] || ! command -v qemu-x86_64 >/dev/null; then skip "this case needs x86-64 and qemu-user"; fi
q cert init --ca ca
issue host node
AES=TLS_AES_128_GCM_SHA256 CHACHA=TLS_CHACHA20_POLY1305_SHA256
processors=([1]=Westmere [2]=Nehalem)
preferred=([1]=$AES [2]=$CHACHA)
# chooses NODE OFFER CIPHER
chooses() { expect '[01]' "Cipher is $3" openssl s_client -connect "$(addr "$1")" -cert host.pem -ciphersuites "$2" </dev/null; }

for n in 1 2; do
    emulated=(qemu-x86_64 -cpu "${processors[n]}" "$QFS")
    say "${processors[n]} as the server"
    "${emulated[@]}" node --id $n --new --data "$D/n$n" --listen "$(addr $n)" --cluster "$n=$(addr $n)" --identity host.pem \
        2>"$D/log/n$n" &
    q kv -C "$(addr $n)" --identity host.pem --timeout 60s put key value
    chooses $n $AES:$CHACHA "${preferred[n]}"
    chooses $n $CHACHA:$AES $CHACHA
    chooses $n $AES $AES

    say "${processors[n]} as the client"
    mkfifo input$n
    openssl s_server -accept "$(addr $((n + 2)))" -cert host.pem <>input$n >"$D/log/server$n" 2>&1 &
    "${emulated[@]}" kv -C "$(addr $((n + 2)))" --identity host.pem --timeout 60s get key &
    logged server$n "CIPHER is ${preferred[n]}"
done
