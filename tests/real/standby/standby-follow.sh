#!/usr/bin/env bash
# A `follow` that is undone or refused leaves both clusters in working order.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
echo one >home/mnt/file
site vault init --standby "$(token home)"
copy home vault

switch_over() {
    on "$1" standby demote
    on "$2" standby promote
    on "$1" standby follow "$(token "$2")"
    on "$1" standby sync --timeout 2m
}

say "the first write of an idle mount works after quick switches"
for _ in 1 2; do
    switch_over home vault
    switch_over vault home
done
echo two >home/mnt/new

say "an unrelated cluster keeps no trace of a refused follow"
site other init
for _ in 1 2; do
    expect 1 "never shared" on vault standby follow "$(token other)"
    refute shows "standby vault" on other status
    refute shows " valid .* vault" on other cert list --machines
done
copy home vault
grep -qx two vault/mnt/latest/new
on vault standby follow "$(token home)"
has_one_row home vault
