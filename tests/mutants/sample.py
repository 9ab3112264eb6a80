"""Counts how many of a random sample of mutants `scripts/test --for` catches, given the files that each one changes.

A mutant is caught if a test fails that passes without the mutant. The exit code is 0 if nine tenths are caught."""
import argparse
import fnmatch
import os
import random
import re
import subprocess
import sys
from pathlib import Path
from typing import Optional

import run as mutants

REQUIRED_SHARE = 0.9


def run_tests(arguments: list[str], log: str, **env: str) -> str:
    """Runs scripts/test in the copy of the tree, and returns its output."""
    with open(Path(mutants.WORK, log), "w+") as output:
        subprocess.run(["scripts/test", "--build-dir", mutants.BUILD, *arguments], cwd=mutants.TREE,
                       env=os.environ | env, stdout=output, stderr=subprocess.STDOUT)
        output.seek(0)
        return output.read()


def first_failure(arguments: list[str], log: str, **env: str) -> Optional[str]:
    output = run_tests(arguments, log, **env)
    if not re.search(r"^\d+ passed, ", output, re.M):
        mutants.die(f"the tests did not run; see {mutants.WORK}/{log}")
    failed = re.search(r"^FAILED +(\S+)", output, re.M)
    return failed[1] if failed else None


def fails(name: str, log: str) -> bool:
    whole, _, part = name.partition(":")
    return bool(first_failure([whole + "$"], log, **({"QFS_ONLY": part} if part else {})))


def is_named_by(mutant: mutants.Mutant, name: str) -> bool:
    whole, _, part = name.partition(":")
    return whole in ("unit/" + program for program, _ in mutant.programs) and \
        (not part or fnmatch.fnmatch(part, mutant.only or ""))


def catcher_of(mutant: mutants.Mutant, jobs: int) -> Optional[str]:
    """To save time, it first tries those of the selected tests that the mutant names."""
    log = f"sample.{mutant.name}.log"
    selected = re.findall(r"^(?:unit|real)/\S+$", run_tests(["--list", "--for", *mutant.files], log), re.M)
    if not selected:
        return None
    mutant.apply()
    try:
        catcher = next((name for name in selected if is_named_by(mutant, name) and fails(name, log)), None) or \
            first_failure(["--jobs", str(jobs), "--for", *mutant.files], log)
    finally:
        mutant.revert()
    if catcher and fails(catcher, "sample.control.log"):
        mutants.die(f"{catcher} also fails without the mutant {mutant.name}; see {mutants.WORK}/sample.control.log")
    return catcher


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/mutants", description=__doc__)
    parser.add_argument("--sample", metavar="N", type=int, required=True)
    parser.add_argument("--seed", metavar="S", type=int, required=True)
    parser.add_argument("--jobs", metavar="N", type=int, default=len(os.sched_getaffinity(0)))
    args = parser.parse_args()
    patches = sorted(Path(mutants.HERE).rglob("*.patch"), key=lambda path: path.name)
    if not 1 <= args.sample <= len(patches):
        parser.error(f"--sample must be between 1 and {len(patches)}")
    mutants.sync_tree()
    mutants.programs()      # This configures the build.
    caught = 0
    for patch in random.Random(args.seed).sample(patches, args.sample):
        catcher = catcher_of(mutants.Mutant(str(patch)), args.jobs)
        print(f"{patch.stem:48} {catcher or 'MISSED'}", flush=True)
        caught += bool(catcher)
    print(f"--for caught {caught} of {args.sample} mutants, drawn from {len(patches)} with seed {args.seed}")
    return 0 if caught >= REQUIRED_SHARE * args.sample else 1


if __name__ == "__main__":
    sys.exit(main())
