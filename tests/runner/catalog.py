"""Lists the tests of each kind, and decides which of them a run includes."""
import dataclasses
import os
import re
import subprocess
import sys

from . import TOP
from .changed import all_cases
from .execute import Test, deadline

# Each tier includes those before it.
TIERS = ("quick", "gate", "full", "long")
# What a plain scripts/test runs. These tests need only the packages of `scripts/setup --basic-tests`, and no root.
BASIC = {"real/lab-raft", "real/lab-kv", "real/lab-mapreduce", "real/lab-mapreduce-workers",
         "real/lab-mapreduce-failures", "real/sim", "real/leader-ends", "real/kv-cli",
         "real/two-mounts", "real/two-mounts-writeback", "real/mount-start", "real/mapreduce", "real/mr-examples",
         "unit/lab-sim-raft", "unit/lab-sim-more", "unit/fs-model", "unit/fault-kth", "unit/mr-sched"}
# The suites that run with sanitizers. A `heavy` program runs optimized too, and with sanitizers only from --full on.
SANITIZED = {"unit", "heavy"}
MOUNT_VARIANTS = ("writeback", "inotify")
VARIANT_TIERS = {"gate": "gate", "yes": "full", "long": "long"}
CASE_LIMIT = 600
TSAN_SLOWDOWN = 3
LINT_LIMIT = 3600
FUZZ_SECONDS = 60
FUZZ = os.path.join(TOP, "scripts", "fuzz")
# A simulated crash abandons pending disk requests, as a real crash does, so these programs get no leak check.
SIMULATES_CRASHES = ("sim-", "lab-", "fault-")


class Selection:
    """A tier and, optionally, names or changed files. A test that is named runs whatever its tier is."""

    def __init__(self, tier, words, changes=None):
        self.tier, self.words, self.changes = tier, words, changes
        self.unmatched = set(words or (BASIC if tier == "basic" else ()))
        self.left_out = {}      # the tier of each test that this run omits

    def require_matches(self):
        if self.unmatched:
            sys.exit(f"test: no test matches {', '.join(sorted(self.unmatched))}; see scripts/test --long --list")

    def includes(self, name, tier):
        if self.tier == "basic":
            included = name in (self.words or BASIC)
            self.unmatched.discard(name)
            if not included:
                self.left_out[name] = tier
            return included
        if self.words:
            matched = {word for word in self.words if re.search(re.escape(word).replace(r"\$", "$"), name)}
            self.unmatched -= matched
            return bool(matched)
        if self.changes and not self.changes.concern(name, tier):
            return False
        if TIERS.index(tier) > TIERS.index(self.tier):
            self.left_out[name] = tier
            return False
        return True


def suites(test):
    return {suite.rpartition(":")[2] for suite in test["suite"]}


def program_tier(test, sanitized=False):
    if sanitized and "heavy" in suites(test):
        return "full"
    for suite, tier in ("long", "long"), ("full", "full"), ("slow", "gate"):
        if suite in suites(test):
            return tier
    return "quick"


def program(build, test, selection):
    env = dict(test["env"])
    if build.sanitized or selection.tier != "long":
        env["QFS_SLOW"] = "1"
    if build.sanitized:
        env["UBSAN_OPTIONS"] = "halt_on_error=1:print_stacktrace=1"
        if test["name"].startswith(SIMULATES_CRASHES):
            env["ASAN_OPTIONS"] = "detect_leaks=0"
    return Test(label(build, test), test["cmd"], os.path.join(build.path, f"test-{test['name']}.log"),
                max(test["timeout"], 60) * 2, env, test["workdir"] or TOP, build.targets_of(test),
                alone=not test["is_parallel"])


def label(build, test):
    return f"{'asan' if build.sanitized else 'unit'}/{test['name']}"


def programs(build, selection, wanted):
    """The selected meson tests for whose suites wanted() is true."""
    return [program(build, test, selection) for test in build.tests
            if wanted(suites(test)) and selection.includes(label(build, test), program_tier(test, build.sanitized))]


def headers_of(text):
    return dict(re.findall(r"^# (limit|tier|needs|alone|show|release|writeback|inotify|tsan): (\S+)$", text, re.M))


def case_variants(path, headers):
    """Yields (name, tier, environment) for each run of a case."""
    name = os.path.splitext(os.path.basename(path))[0]
    tier = headers.get("tier", "full")
    if tier not in TIERS:
        sys.exit(f"test: {path}: 'tier' must be quick, gate, full or long")
    yield name, tier, {}
    for option in MOUNT_VARIANTS:
        repeat = headers.get(option, "no")
        if repeat not in (*VARIANT_TIERS, "no"):
            sys.exit(f"test: {path}: '{option}' must be gate, yes, long or no")
        if repeat != "no":
            yield f"{name}-{option}", max(tier, VARIANT_TIERS[repeat], key=TIERS.index), {"MOUNT_OPTIONS": option}


def private_mounts():
    """Returns a command prefix that gives a case its own mount namespace, or nothing if that is not permitted.

    A namespace that a case creates would otherwise copy the mounts of the cases beside it and keep them alive."""
    prefix = ["unshare", "--mount"]
    return prefix if subprocess.run([*prefix, "true"], stderr=subprocess.DEVNULL).returncode == 0 else []


def includes_tsan(selection: Selection, name: str, tier: str, headers: dict[str, str]) -> bool:
    """A case without the header runs under ThreadSanitizer only if it is named."""
    wanted = bool(selection.words) or headers.get("tsan") == "yes"
    return wanted and selection.includes("tsan/" + name, max(tier, "full", key=TIERS.index))


def under_tsan(case: Test) -> Test:
    """GCC 12's ThreadSanitizer cannot start with the address randomization of some kernels."""
    work = case.cwd + "-tsan"
    return dataclasses.replace(case, name=case.name.replace("real/", "tsan/"), cwd=work, log=work + ".log",
                               command=["setarch", "--addr-no-randomize", *case.command],
                               limit=case.limit * TSAN_SLOWDOWN,
                               env=case.env | {"QFS_DEADLINE_FACTOR": str(deadline(TSAN_SLOWDOWN))})


def cases(build, selection, base, tsan=False):
    """Yields the selected cases of tests/real. Each needs quorumfs and the build targets that its text mentions."""
    # The system's programs come first, because a version manager's wrapper can take ten times as long to start Python.
    common = {"QFS": os.path.join(build.path, "quorumfs"), "TOP": TOP, "LC_ALL": "C", "TIER": selection.tier,
              "PATH": "/usr/sbin:/usr/bin:/sbin:" + os.environ["PATH"]}
    tools, launcher = build.tools(), private_mounts()
    for path in map(str, all_cases()):
        with open(path, errors="replace") as f:
            text = f.read()
        headers = headers_of(text)
        targets = ("quorumfs", *(tool for tool in tools if os.path.basename(tool) in text))
        common.update(NEEDS=headers.get("needs", "root"), QFS_DECLARED_RELEASE=headers.get("release", "none"))
        for name, tier, env in case_variants(path, headers):
            if includes_tsan(selection, name, tier, headers) if tsan else selection.includes("real/" + name, tier):
                work = os.path.join(base, name)
                case = Test("real/" + name, [*launcher, path], work + ".log", int(headers.get("limit", CASE_LIMIT)),
                            {**common, **env}, work, targets, scratch=True,
                            alone=headers.get("alone") == "yes", show=headers.get("show") == "yes",
                            releases=(headers["release"],) if "release" in headers else ())
                yield under_tsan(case) if tsan else case


def lint(build, selection):
    files = [name for name in selection.changes.files if os.path.isfile(os.path.join(TOP, name))] \
        if selection.changes else []
    if (files or not selection.changes) and selection.includes("lint", "quick" if files else "gate"):
        yield Test("lint", [os.path.join(TOP, "scripts", "lint"), "--build-dir", build.path, *files],
                   os.path.join(build.path, "lint.log"), LINT_LIMIT, show=True)


def fuzzers(selection):
    for name in subprocess.check_output([FUZZ, "--list"], text=True).split():
        if selection.includes("fuzz/" + name, "long"):
            yield Test("fuzz/" + name, [FUZZ, name, str(FUZZ_SECONDS)],
                       os.path.join(TOP, "build-fuzz", f"test-{name}.log"), CASE_LIMIT, {"FUZZ_FRESH": "1"},
                       targets=(name,), expect=r": \d{2,} new inputs")
