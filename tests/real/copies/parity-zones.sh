#!/usr/bin/env bash
# Two rooms have two storage machines each, and a witness stands elsewhere. Its removal leaves the films the two parity
# columns that a room needs. Without named rooms they would get one, and the preview says so.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=100M node,size=100M node,size=100M node,size=100M witness,size=100M
q copies -C "$C" 3
q volume create -C "$C" /films --parity
parity on --after 0s
for i in {1..4}; do head -c 2M /dev/urandom >"$M/films/$i"; done
films_are_coded 8
expect 0 "^parity +2\+2 +3\+1$" q member remove -C "$C" 5 --dry-run

for n in 1 2; do q member zone -C "$C" $n attic; done
for n in 3 4; do q member zone -C "$C" $n cellar; done
expect 0 "^parity +2\+2 +2\+2$" q member remove -C "$C" 5 --dry-run
q member remove -C "$C" 5
healthy
sleep 3 # The leader chooses the columns in its next round.
expect 0 "with 2 data columns and 2 parity columns$" parity
expect 0 "^parity +2\+2 +2\+2$" parity on --volumes --dry-run
