#!/usr/bin/env bash
# limit: 600
# tsan: yes
# Damaged files of one node - log segment, checkpoint, vote slots, truncated or with flipped bits: the node says so and is repaired
# or refuses to start; never a wrong byte, a crash, or a loss while the others are clean.
. "$TOP/tests/real/lib/lib.sh"
up
mkdir "$M/d"
for i in $(seq 40); do head -c $((i * 5000)) /dev/urandom > "$M/d/$i"; done
(cd "$M/d" && sha256sum *) > "$WORK/sums"
verify() { (cd "$M/d" && sha256sum -c --quiet "$WORK/sums") || die "wrong contents: $1"; agree; }
damage() {      # FILE HOW
    python3 - "$1" "$2" <<'P'
import os, random, sys
p, how = sys.argv[1:]; size = os.path.getsize(p); r = random.Random(how + os.path.basename(p))
with open(p, "r+b") as f:
    if how == "truncate": f.truncate(size // 2 // 4096 * 4096)
    elif how == "empty": f.truncate(0)
    else:
        data = f.read(); used = max((i for i in range(0, size, 4096) if data[i:i + 4096].strip(b"\0")), default=0) + 4096
        for k in range({"flip": 1, "many": 20}[how]):
            at = r.randrange(used); f.seek(at); f.write(bytes([data[at] ^ 1 << r.randrange(8)]))
P
}
votes() { [ "$(field "$1" standing)" = voter ]; }
case_of() {     # NODE FILE HOW
    [ -e "$2" ] || [[ $2 != */n2/seg-* ]] || return 0     # node 2 may have recycled a segment since it was listed
    say "node $1: $(basename "$2"): $3"
    kill -9 "$(pid_of "$1")"; until_ok 5 sh -c "! kill -0 $(pid_of "$1") 2>/dev/null"
    cp -r "$D/n$1" "$WORK/save"
    damage "$2" "$3"
    if up > "$WORK/up.log" 2>&1; then
        verify "$2 $3"
        until_ok 30 votes "$1"      # what comes next takes another node away
        l=$(leader); [ "$l" = "$1" ] || { kill -9 "$(pid_of "$l")"; until_ok 20 kv put x y; up > /dev/null; }
        verify "$2 $3, after a change of leaders"
    else
        cat "$WORK/up.log"
        grep -qi "data directory\|damaged\|rebuild\|checkpoint\|meta" "$WORK/up.log" || die "the refusal does not say why"
        say "it refuses; emptied, it is rebuilt from its peers"
        rm -rf "$D/n$1"; up; verify "rebuilt"
    fi
    rm -rf "$WORK/save"
}
for how in flip many truncate; do
    f=$(ls -S "$D"/n1/seg-* | head -1); case_of 1 "$f" $how
    for s in $(ls "$D"/n2/seg-* | head -3); do case_of 2 "$s" $how; done
done
case_of 3 "$D/n3/meta" flip
case_of 3 "$D/n3/meta" many
case_of 3 "$D/n3/meta" empty
say "checkpoints"
down; mkdir -p "$D/log"
# a small checkpoint interval makes some; the data directories are the same
members=$(for i in 1 2 3; do printf '%s%d=unix:%s/n%d.sock' "$([ $i = 1 ] || echo ,)" $i "$D" $i; done)
for i in 1 2 3; do q node --id $i --data "$D/n$i" --listen "unix:$D/n$i.sock" --cluster "$members" --checkpoint 64k --new >> "$D/log/n$i.log" 2>&1 & done
leader > /dev/null; for i in $(seq 30); do head -c 20000 /dev/urandom | kv put "ck/$i" -; done
until_ok 30 sh -c "ls $D/n1/ckpt-* && ls $D/n2/ckpt-* && ls $D/n3/ckpt-*"
for n in 1 2 3; do kill -9 "$(pid_of $n)"; done; wait 2>/dev/null || true
up; verify "before"
case_of 1 "$(ls "$D"/n1/ckpt-* | tail -1)" flip
case_of 2 "$(ls "$D"/n2/ckpt-* | tail -1)" truncate
verify end; down

say "bytes that nobody has any more: EIO, and the status names the file, also where its name is no UTF-8"
D=$WORK/one name=$(printf 'caf\351'); mkdir "$D"
single() { node 1 --cluster "1=$(addr 1)" --new --checkpoint 64k; }
one() { q "$@" -C "$(addr 1)"; }
single
yes 'lost for good' | head -c 40000 | one kv put "$name" -
export QFS D
until_ok 30 sh -c 'head -c 20000 /dev/urandom | "$QFS" kv put x - -C "unix:$D/n1.sock" && ls "$D"/n1/ckpt-*'
end 1
python3 - "$D"/n1/seg-* <<'P'
import sys
for p in sys.argv[1:]:
    with open(p, "r+b") as f:
        at = f.read().find(b"lost for good\n" * 20)
        if at >= 0: f.seek(at + 50); f.write(b"X"); sys.exit()
sys.exit("the file's bytes are not in the log")
P
single
one kv get "$name" > "$WORK/got" 2>&1 & exits_with 1 $!
grep -q 'Input/output error' "$WORK/got" || die "$(cat "$WORK/got")"
one status | grep -a 'lost, at least in part: bytes 0 to 39999 of caf' || die "the status does not name the file"
one status --json | python3 -c 'import base64, json, sys
m = json.load(sys.stdin)["members"][0]
assert base64.b64decode(m["lost.0_base64"]) == b"0 40000 caf\xe9" and m["lost_parts"] == 1, m'
end 1
