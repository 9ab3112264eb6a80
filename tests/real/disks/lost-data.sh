#!/usr/bin/env bash
# limit: 240
# After a loss, `backup` saves the rest, `scrub` names what is affected, and its advice leads back to a healthy cluster.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node
export QUORUMFS_CLUSTER=$C
marked() { head -c 30000 /dev/urandom && printf %s "$1" "$1" && head -c 30000 /dev/urandom; }
head -c 100000 /dev/urandom >good
for i in $(seq 70); do
    marked DOOMED >next
    cp next "$M/$i-bad"
    cp good "$M/$i-good"
done
ln "$M/1-bad" "$M/link"
q snapshot create first >/dev/null
rm "$M/70-bad"
dd if=/dev/urandom of="$M/filler" bs=1M count=3 status=none
end 1
cp -a "$D/n1" saved
LC_ALL=C sed -i s/DOOMED/doomed/g "$D"/n1/seg-*
cp -a "$D/n1" damaged
run_node 1
until_ok 30 q kv put started yes

say "a backup fails, and names the option that saves the rest"
expect 1 "backup --skip-damaged" q backup -q all.tar
expect 7 "lacks 70 damaged files" q backup -q --skip-damaged rest.tar
[ "$(grep -cE 'left out.*: ([0-9]+-bad|link)$' <<<"$said")" = 70 ] || die "not all are listed: $said"
expect 7 "lacks 70 damaged files" q backup -q --verify rest.tar
expect 7 "lacks 70 damaged files" q restore -q --to piped - < <(cat rest.tar)
cmp good "$M/piped/70-good"
cp rest.tar "$M/piped"
q backup -q --path piped outer.tar
q backup -q --verify outer.tar
mkdir rest
tar -xf rest.tar -C rest
for i in $(seq 70); do cmp good "rest/$i-good"; done
[ -z "$(find rest -name '*-bad' -o -name link)" ] || die "the archive has damaged files"
expect 7 "lacks 71 damaged files" q backup -q --skip-damaged --snapshot first base.tar

say "the list has every name and the snapshot"
expect 1 "scrub --list-damaged" q scrub
expect 1 '"name": "link"' q scrub --list-damaged --json
expect 1 "^  snapshot first$" q scrub --list-damaged
advice=$said
mapfile -t names < <(sed -n 's/^  \(.*\) (.*)$/\1/p' <<<"$advice")
[[ ${#names[@]} == 70 && ${names[*]} != *good* ]] || die "the list is wrong: $advice"
expect 1 "" q status --check

say "an increment can remove the files that its base has left out"
exec {held}<"$M/2-bad"
(cd "$M" && rm "${names[@]}")
expect 1 "freed when all programs have closed it" q scrub --list-damaged
exec {held}<&-
q snapshot create second >/dev/null
q backup -q --skip-damaged --snapshot second --since first increment.tar
expect 7 "lacks 71 damaged files" q restore -q --to restored base.tar increment.tar
cmp good "$M/restored/70-good"

say "the advice ends the damage"
while read -ra command; do q "${command[@]}" </dev/null; done < <(sed -n 's/^  quorumfs //p' <<<"$advice")
healthy

say "--copy-to replaces damaged data from a read-only copy that is damaged elsewhere, with or without its log"
unmount_all '^fuse'
end 1
python3 - saved/seg-* <<'P'
import pathlib, sys
for path in map(pathlib.Path, sys.argv[1:]):
    data = bytearray(path.read_bytes())
    if 0 <= (at := data.find(b"DOOMED")) < len(data) - 12288:
        data[at + 12288] ^= 1
        path.write_bytes(data)
P
mkdir source
mount --bind -o ro saved source
for removed in lock meta; do
    rm -r "saved/$removed" "$D/n1"
    cp -a damaged "$D/n1"
    expect 0 "was copied" q recover --from-survivor source --copy-to "$D/n1" --yes
    refute grep -q "also lacks" <<<"$said"
    run_node 1
    until_ok 30 q backup -q --snapshot first all.tar
    tar -xOf all.tar --wildcards '*70-bad' | cmp - next
    end 1
done
