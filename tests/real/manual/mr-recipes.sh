#!/usr/bin/env bash
# The examples of docs/MAPREDUCE.md that need DuckDB or datamash print what the page says.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
PATH=${QFS%/*}:$TOP/build-peers/bin:$PATH
for program in duckdb datamash; do
    command -v $program >/dev/null || die "$program is missing; run scripts/setup --tests"
    awk -v RS='```' -v program=$program '
        sub(/^sh\n/, "") && (found = index($0, program)) { print > (program ".sh") }
        found && sub(/^text\n/, "") { printf "%s", $0 > (program ".want") }' "$TOP/docs/MAPREDUCE.md"
    bash -euo pipefail $program.sh >said
    tail -n +2 said | diff $program.want - || die "the example with $program prints something else"
done
