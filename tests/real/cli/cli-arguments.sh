#!/usr/bin/env bash
# Every subcommand refuses stray arguments and options that do not apply to it.
. "$TOP/tests/real/lib/lib.sh"
python3 "$TOP/tests/real/cli/cli_arguments.py"
