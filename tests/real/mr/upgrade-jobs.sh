#!/usr/bin/env bash
# tier: gate
# --resume finishes the jobs of each earlier release, and reuses their results.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# Each job first waits ten seconds for its former workers, so the releases run in parallel.
declare -A pid_of_release
for fixture in "$TOP"/tests/fixtures/mr/jobs-*.tgz; do
    release=$(basename "$fixture" .tgz)
    release=${release#jobs-}
    python3 "$TOP/tests/real/mr/old_jobs.py" "OldJobs.test_jobs_of_release_${release//./_}" >"$release.out" 2>&1 &
    pid_of_release[$release]=$!
done
for release in "${!pid_of_release[@]}"; do
    wait "${pid_of_release[$release]}" || die "the jobs of $release: $(cat "$release.out")"
    say "the jobs of $release have finished"
done
