#!/usr/bin/env bash
# A low limit on open files is not reported as lost data.
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node,store=100M,store=100M
put_files files 20
for store in "$D"/store1.*; do until_ok 60 compgen -G "$store/pay-*"; done
umount "$M"
end 1
limited() { prlimit --nofile="$1" setpriv --bounding-set -sys_resource "$QFS" "${@:2}" --from-survivor "$D/n1"; }

for limit in 23 20 17; do
    expect 1 'Raise .ulimit -n' limited "$limit" backup --skip-damaged files.tar
    expect 1 'Raise .ulimit -n' limited "$limit" recover --address "$(addr 1)" --yes
done

say "the lowest limit that is accepted gives all files"
until limited "$limit" backup --skip-damaged files.tar 2>said; do
    grep -q 'Raise .ulimit -n' said || die "$(cat said)"
    ((++limit < 1024))
done
mkdir out
tar -xf files.tar -C out --warning=no-unknown-keyword
diff -r files out/files
