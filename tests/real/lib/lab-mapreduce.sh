# shellcheck shell=bash
# lab-mapreduce.sh - the files, checks and worker limits of the lab's MapReduce suite. Source it instead of lib.sh.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
cc -O2 -Wall -shared -fPIC -I "$TOP/mr" -o "$WORK/app.so" "$TOP/tests/real/mr/lab_app.c"
seq 0 99999 >"$WORK/numbers"
sort "$WORK/numbers" >"$WORK/want"
lab() { q mr lab "$@"; }

# start enters an empty directory.
start() {
    rm -rf "$WORK/t"
    mkdir "$WORK/t"
    cd "$WORK/t" || exit
}
# inputs COUNT divides the numbers evenly and in order among that many files, and lists these in FILES.
inputs() {
    awk -v m="$1" '{ print > ("824-mrinput-" int((NR - 1) * m / 100000) ".txt") }' "$WORK/numbers"
    mapfile -t FILES < <(seq -f 824-mrinput-%g.txt 0 $(($1 - 1)))
}
# master [REDUCERS] leaves its process id in $master.
master() {
    "$QFS" mr lab master "unix:$WORK/t/m.sock" --app "$WORK/app.so" --job test --reducers "${1:-50}" "${FILES[@]}" >stats &
    master=$!
    until_ok 120 test -S m.sock
}
# worker NAME LIMIT
worker() { "$QFS" mr lab worker "unix:$WORK/t/m.sock" "unix:$WORK/t/w$1.sock" --limit "$2" >>workers.log 2>&1 & }

# check_output TITLE requires 100,000 lines, of which line i begins with the i-th number in string order.
check_output() {
    [ "$(wc -l <mrtmp.test)" = 100000 ] || die "$1: mrtmp.test has $(wc -l <mrtmp.test) lines"
    sed 's/: $//' mrtmp.test | cmp - "$WORK/want" || die "$1: the output is wrong"
}
# check_workers TITLE requires that no worker in the statistics has 0 tasks.
check_workers() {
    if ! grep -q 'tasks [1-9]' stats || grep -q 'tasks 0$' stats; then die "$1: a worker had nothing to do: $(cat stats)"; fi
}
# clean TITLE REDUCERS
clean() {
    local left
    lab clean --job test --reducers "$2" "${FILES[@]}" || die "$1: a file is missing"
    left=$(find . -mindepth 1 ! -name stats ! -name '*.sock' ! -name '*.log' ! -name gauge | head)
    [ -z "$left" ] || die "$1: files are left: $left"
}
# two_workers TITLE LIMIT_OF_WORKER_0 [MAPS REDUCERS]
two_workers() {
    start
    inputs "${3:-100}"
    master "${4:-50}"
    worker 0 "$2"
    worker 1 -1
    wait $master || die "$1: the master failed"
    check_output "$1"
    check_workers "$1"
    clean "$1" "${4:-50}"
}

passed=0
ok() {
    echo "$1 ... ok"
    passed=$((passed + 1))
}
# all_passed COUNT
all_passed() {
    [ $passed = "$1" ] || die "$passed titles passed instead of $1"
    echo "$passed titles passed"
}
