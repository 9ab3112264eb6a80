#!/usr/bin/env bash
# limit: 400
# OpenTofu shares its state and its lock between two machines, also if the state is too large for one key.
# shellcheck source=tests/real/lib/peers.sh disable=SC2016
. "$TOP/tests/real/lib/peers.sh"
require tofu curl jq
export TF_IN_AUTOMATION=1 TF_INPUT=0 TF_CLI_ARGS=-no-color

# tofu_on HOST ARGUMENT...
tofu_on() { "client$1" tofu "-chdir=host$1" "${@:2}"; }
# The resource is built in, so OpenTofu downloads no provider.
prepare() {
    mkdir "host$1"
    recipe OpenTofu >"host$1/backend.tf"
    cat >"host$1/main.tf" <<'S'
resource "terraform_data" "text" {
  triggers_replace = sensitive(file("../text"))
  provisioner "local-exec" {
    command = "touch ../applying; while [ -e ../hold ]; do sleep 0.1; done"
  }
}
output "hash" {
  value = nonsensitive(sha256(terraform_data.text.triggers_replace))
}
S
    tofu_on "$1" init
}
# start_apply TEXT leaves host 1 in the middle of an apply.
start_apply() {
    echo "$1" >text
    rm -f applying
    touch hold
    launch tofu 1 client1 tofu -chdir=host1 apply -auto-approve
    until_ok 60 test -e applying
    holder 2 tofu/network/.lock
}
has_text() { [ "$(tofu_on "$1" output -raw hash)  text" = "$(sha256sum text)" ] || die "host $1 has an outdated state"; }

check() {
    prepare 1
    prepare 2
    start_apply first
    expect 1 "Error acquiring the state lock" tofu_on 2 apply -auto-approve
    rm hold
    exits_with 0 "$(<"$WORK/tofu.pid")"
    rm "$WORK/tofu.pid"
    has_text 2
    expect 0 "No changes" tofu_on 2 plan -detailed-exitcode

    say "a state of 5 MB is split"
    head -c 3750000 /dev/urandom | base64 -w 0 >text
    tofu_on 2 apply -auto-approve
    has_text 1
    [ "$(api 1 'kv/tofu/network?raw' | jq '.chunks | length')" -gt 1 ] || die "the state is in one key"
    echo small >text
    tofu_on 1 apply -auto-approve
    has_text 2
    [ "$(api 1 'kv/tofu/?keys' | jq -r '.[]')" = tofu/network ] || die "parts of the large state remain"
}
on_both_setups check

say "the lock of a killed process expires"
start_apply second
finish tofu KILL
rm hold
expect 1 "Error acquiring the state lock" tofu_on 2 plan
tofu_on 2 apply -auto-approve -lock-timeout "$(deadline 90)s"
has_text 1
