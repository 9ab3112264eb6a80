#!/usr/bin/env bash
# Every kind of job takes a record of 256 MiB, and refuses one that is a byte longer.
# tier: long
# limit: 1200
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
job() { q mr run --local --attempts 1 --replace --workdir "$WORK" --output out "$@" >log 2>&1; }

# passes EXTRA OPTION...: the output is the record and EXTRA further bytes.
passes() {
    job --input in "${@:2}" || die "${*:2}: $(cut -c-300 log)"
    [ "$(stat -c %s out/part-00000)" = $((limit + $1)) ] || die "${*:2}: the record has changed"
}

limit=$((256 << 20))
head -c $limit /dev/zero | tr '\0' a >in
passes 1 --app sort
passes 1 --app sort --sort-key 1,1r --input-format csv
passes 2 --app identity --sort-key 1,1r
passes 1 --map identity --reducers 0
passes 2 --map cat --reduce cat
passes $((${#PWD} + 7)) --app grep --set pattern=aaa --reducers 0

echo a >>in
zstd -q in
for options in "--input in" "--input in --input-format csv" "--input in.zst" "--input in.zst --input-format files --pipe pairs"; do
    read -ra words <<<"$options"
    refute job --map 'wc -c' --reducers 0 "${words[@]}"
    grep -q 'more than 256 MiB' log || die "$options: $(cut -c-300 log)"
done

say "a whole file that goes to a command has no limit"
job --map 'wc -c' --reducers 0 --input in.zst --input-format files
[ "$(cat out/part-00000)" = $((limit + 2)) ]
