#!/usr/bin/env bash
# limit: 900
# Three machines that are full of films gain their space, and everything that df then offers can be written. The films
# no longer fit in copies, so `parity off` refuses. A restore counts on parity only for films.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=64M node,size=64M node,size=64M
q copies -C "$C" 3
parity off # Otherwise the new volume would turn it on, and the films would be coded while they are written.
q volume create -C "$C" /films --parity
fill() { expect 1 "No space left" dd if=/dev/urandom of="$M/$1" bs=256K count=1000 oflag=sync; }
fill films/first
first=$(($(stat -c %s "$M/films/first") / MIB))
sum=$(sha256sum <"$M/films/first")
parity on --volumes --after 0s
films_are_coded $first
offered=$(available)
((offered > first * MIB / 3)) || die "after coding $first MiB, df offers $offered bytes"
dd if=/dev/urandom of="$M/document" bs=256K count=$((offered / 256 / 1024)) oflag=sync status=none
expect 1 "does not fit in 3 copies.*Nothing was changed" parity off
holds "parity['enabled']"

rm "$M/document"
put_files films/more $((first * 2 / 3))
end 2
intact films/more
[ "$(sha256sum <"$M/films/first")" = "$sum" ]
run_node 2
healthy

say "the films can be restored although they exceed df, but not as documents"
q backup -C "$C" --quiet all.tar
tar -cf plain.tar -C "$M" films
rm -r "$M"/films/*
q volume delete -C "$C" /films
await "parity['volume_bytes'] == 0"
expect 0 "parity adds about" q restore -C "$C" --quiet all.tar
intact films/more
rm -r "$M"/films/*
await "parity['volume_bytes'] == 0"
expect 1 "do not fit|may not fit" q restore -C "$C" --quiet --to /plain plain.tar
[[ $said != *"parity adds"* ]] || die "$said"
