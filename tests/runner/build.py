"""A meson build directory: what it can build, and building it."""
import json
import os
import pwd
import shutil
import subprocess
import sys
import time

from . import TOP
from .execute import EXIT_SKIPPED

# The basic tests, --quick and --changed reuse the build of the quickstart.
QUICKSTART = ("build",)
# Line tables are enough for stack traces, and they compile much faster than full debug information. The mutants and
# the case `readme` use the same flags, so that they find their objects in the compiler cache.
OPTIMIZED = ("build-test", "-Dwerror=true", "-Dc_args=-g1")
# GCC reports these two warnings for correct code when sanitizers are on.
SANITIZED = ("build-asan", "-Dwerror=true", "-Ddebug=false", "-Doptimization=1", "-Db_sanitize=address,undefined",
             "-Dc_args=-g1 -Wno-format-truncation -Wno-maybe-uninitialized")
THREAD_SANITIZED = ("build-tsan", "-Ddebug=false", "-Doptimization=1", "-Db_sanitize=thread", "-Dc_args=-g1")
# lld links several times as fast. The basic tests do not install it, and then use the compiler's own linker.
LINKED_WITH_LLD = {build[0] for build in (QUICKSTART, OPTIMIZED, SANITIZED, THREAD_SANITIZED)}
LLD = "-fuse-ld=lld"

OLD_RELEASES = os.path.join(TOP, "tests", "real", "old", "build.sh")


def share_compiler_cache():
    """Lets the builds in other directories, such as those of the mutants and the README, reuse the objects of ours."""
    if shutil.which("ccache"):
        os.environ["CCACHE_DIR"] = subprocess.check_output(["ccache", "--get-config", "cache_dir"], text=True).strip()
        os.environ.update(CCACHE_NOHASHDIR="1", CCACHE_IGNOREOPTIONS="-Werror", CCACHE_SLOPPINESS="locale")
        os.environ["CCACHE_DEPEND"] = "1"       # Otherwise each miss runs the preprocessor twice.


def builder():
    """Under sudo, returns the arguments of subprocess.run() that build as the user who owns the checkout."""
    owner = os.stat(TOP).st_uid
    if os.geteuid() != 0 or owner == 0 or os.environ.get("SUDO_UID") != str(owner):
        return {}
    user = pwd.getpwuid(owner)
    env = {name: value for name, value in os.environ.items() if name != "CCACHE_DIR"}
    return {"user": owner, "group": user.pw_gid, "extra_groups": os.getgrouplist(user.pw_name, user.pw_gid),
            "env": {**env, "HOME": user.pw_dir}}


def run_quietly(command, accept=(0,), **identity):
    done = subprocess.run(command, cwd=TOP, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **identity)
    if done.returncode not in accept:
        print("\n".join(line for line in done.stdout.splitlines() if not line.startswith("["))[-6000:])
        sys.exit(f"test: {' '.join(command[:3])} failed")


def install_packages(*options):
    if subprocess.call([os.path.join(TOP, "scripts", "setup"), *options]):
        sys.exit(1)


def build_releases(releases):
    """Builds earlier releases before the cases start. If the git history lacks one, its cases report a skip."""
    for release in sorted(set(releases)):
        start = time.monotonic()
        run_quietly([OLD_RELEASES, release], accept=(0, EXIT_SKIPPED), **builder())
        print(f"built    release {release}  ({time.monotonic() - start:.1f} s)", flush=True)


class Build:
    def __init__(self, directory, *options):
        """Configures the directory with the options, unless it is configured already."""
        self.path = os.path.join(TOP, directory)
        uses_lld = directory in LINKED_WITH_LLD and shutil.which("ld.lld")
        linker = [f"-Dc_link_args={LLD}", f"-Dcpp_link_args={LLD}"] if uses_lld else []
        if not os.path.exists(os.path.join(self.path, "build.ninja")):
            run_quietly(["meson", "setup", self.path, *options, *linker], **builder())
        # The quickstart builds without tests and without lld.
        if not self.option("tests") or (uses_lld and not self.option("c_link_args")):
            run_quietly(["meson", "configure", self.path, "-Dtests=true", *linker], **builder())
        run_quietly(["ninja", "-C", self.path, "build.ninja"], **builder())
        self.tests = self.introspect("tests")
        self.outputs = {target["id"]: os.path.relpath(target["filename"][0], self.path)
                        for target in self.introspect("targets") if target["build_by_default"]}
        self.sanitized = "address" in self.option("b_sanitize")
        self.finds_races = "thread" in self.option("b_sanitize")

    def option(self, name):
        return next(option["value"] for option in self.introspect("buildoptions") if option["name"] == name)

    def introspect(self, what):
        with open(os.path.join(self.path, "meson-info", f"intro-{what}.json")) as f:
            return json.load(f)

    def targets_of(self, test):
        return tuple(self.outputs[target] for target in test["depends"] if target in self.outputs)

    def tools(self):
        """The targets that are neither test programs nor static libraries."""
        programs = {os.path.relpath(test["cmd"][0], self.path) for test in self.tests}
        return [path for path in self.outputs.values() if path not in programs and not path.endswith(".a")]

    def make(self, targets, jobs):
        if targets:
            start = time.monotonic()
            run_quietly(["ninja", "-C", self.path, f"-j{jobs}", *sorted(set(targets))], **builder())
            print(f"built    {os.path.relpath(self.path, TOP)}  ({time.monotonic() - start:.1f} s)", flush=True)
