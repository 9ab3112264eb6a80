#!/usr/bin/env bash
# limit: 600
# tier: long
# Rollbacks, watchers and jobs work together with a witness, with six machines, and beside a faulty disk or machine.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
MOUNT_OPTIONS=writeback,inotify
make_cluster node node,size=400M witness
quorumfs() { q "$@"; }
mkdir lib
echo 'cut -f1,2 | sort' >lib/map
awk 'BEGIN { for (i = 1; i <= 5000; i++) print "PRECIOUS\t" (i % 100 ? 1 : "n/a") }' >rows

# exercise NAME MACHINE FAULT... rolls a tree back after the fault, while programs on that machine use it.
exercise() {
    local here=$M/$1 there=$WORK/m$2/mnt/$1 watcher
    say "$1"
    mkdir "$here"
    cp rows "$here/data"
    q snapshot create -C "$C" "$1" >/dev/null
    echo bad | tee "$here/data" >"$here/surplus"
    sync "$here"/*
    inotifywait -m -e moved_to,delete --format '%e %f' "$there" >"$1.events" 2>&1 &
    watcher=$!
    until_ok 60 grep -q established "$1.events"
    "${@:3}"
    expect 1 "data is locked by process" flock "$there/data" "$QFS" undelete --replace --from "$1" "$here"
    until_ok 60 sh -c "! '$QFS' locks -C '$C' | grep $1/data"
    expect 0 "to undo it" q undelete --replace --from "$1" "$here"
    until_ok 60 grep -qx "MOVED_TO data" "$1.events"
    grep -qx "DELETE surplus" "$1.events"
    cmp rows "$there/data"
    q mr run --workers 1 --input "$there/data" --output "$there.sum" --file lib --map 'sh lib/map' --pipefail \
        --reduce sum --skip-bad 50
    grep -qx $'PRECIOUS\t4950' "$here.sum"/part-*
    eval "$(sed -n 's/^  to undo it: //p' <<<"$said")"
    [ "$(cat "$there"/* | xargs)" = "bad bad" ] || die "the undo is incomplete"
    expect 0 " 0 missed, 0 gaps" q stats "${there%/*}"
    kill $watcher
}

damage() {
    q transfer -C "$C" 2
    grep -Hboa PRECIOUS "$D"/n2/seg-* | awk 'NR % 2000 == 1' | grep . >places
    while IFS=: read -r file offset _; do
        printf x | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
    done <places
}
fill() { expect 1 "No space left" dd if=/dev/zero of="$D/n2/filler" bs=1M; }

say "the roles that undelete and restore advise are sufficient"
for role in read-only read-write; do q cert issue --ca m1/tls --name $role --role $role --out $role.pem >/dev/null; done
as() { q "$2" -C "$C" --identity "$1.pem" "${@:3}"; }
mkdir "$M/roles"
cp rows "$M/roles/data"
q snapshot create -C "$C" roles >/dev/null
q backup -q -C "$C" --path /roles roles.tar
for command in "undelete /roles" "undelete --replace /roles" "restore -q --to /roles roles.tar"; do
    read -ra words <<<"$command"
    rm "$M/roles/data"
    expect 1 "with the role read-write" as read-only "${words[@]}"
    as read-write "${words[@]}"
    cmp rows "$M/roles/data"
done

exercise witness 3 true
exercise damaged 2 damage
exercise one-copy 3 halt m2
q up --dir m2 >/dev/null
for n in 4 5 6; do add_machine $n node; done
exercise six 6 true
exercise full-disk 2 fill
exercise five 5 halt m4
