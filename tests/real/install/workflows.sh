#!/usr/bin/env bash
# limit: 60
# needs: nothing
# actionlint accepts the workflows of GitHub Actions, and rejects one with a misspelled input.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
PATH=$TOP/build-peers/bin:$PATH
command -v actionlint >/dev/null || die "actionlint is missing; run scripts/setup --tests"
actionlint "$TOP"/.github/workflows/*.yml
sed 's/fetch-depth/fetch-dept/' "$TOP/.github/workflows/ci.yml" >"$WORK/wrong.yml"
expect 1 'input "fetch-dept" is not defined' actionlint "$WORK/wrong.yml"
