#!/usr/bin/env bash
# limit: 120
# tier: gate
# libarchive and libmicrohttpd are loaded only by the commands that use them, and those commands report a missing library.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
isolate --net

# replace FILE puts FILE in the place of both libraries.
replace() {
    for name in libarchive.so.13 libmicrohttpd.so.12; do ln -sf "$1" "$WORK/lib/$name"; done
}
with_replacement() { LD_LIBRARY_PATH=$WORK/lib "$@"; }

up --no-mount
kv put key value
q backup -qC "$D" saved.tar
cp saved.tar original.tar
mkdir lib
touch empty
echo 'int unrelated;' | cc -shared -fPIC -xc -o incomplete.so -

for replacement in empty incomplete.so; do
    say "the libraries are replaced by $replacement"
    replace "$WORK/$replacement"
    expect 0 '^value$' with_replacement kv get key
    expect 0 'leader' with_replacement q status -C "$D"
    expect 0 '^usage' with_replacement q backup --help
    advice='libarchive\.so\.13.*install libarchive'
    expect 1 "$advice" with_replacement q backup -C "$D" saved.tar
    cmp saved.tar original.tar
    expect 1 "$advice" with_replacement q backup --verify saved.tar
    expect 1 "$advice" with_replacement q restore -C "$D" --to restored saved.tar
    expect 1 'libmicrohttpd\.so\.12.*install libmicrohttpd' with_replacement timeout "$(deadline 30)" \
        "$QFS" node --id 1 --data solo --listen 127.0.0.1:7100 --cluster 1=127.0.0.1:7100 --new --http 127.0.0.1:7180
    expect 1 'libmicrohttpd\.so\.12.*install libmicrohttpd' with_replacement q up --dir "$D" --no-mount --http 127.0.0.1:7180
done

say "the failed commands changed nothing"
q restore -qC "$D" --to restored saved.tar
expect 0 '^value$' kv get restored/key
down
