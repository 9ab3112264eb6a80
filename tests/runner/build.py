"""A meson build directory: what it can build, and building it."""
import json
import os
import subprocess
import sys
import time

from . import TOP


def run_quietly(command):
    done = subprocess.run(command, cwd=TOP, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode:
        print("\n".join(line for line in done.stdout.splitlines() if not line.startswith("["))[-6000:])
        sys.exit(f"test: {' '.join(command[:3])} failed")


class Build:
    def __init__(self, directory, *options):
        """Configures the directory with the options, unless it is configured already."""
        self.path = os.path.join(TOP, directory)
        if not os.path.exists(os.path.join(self.path, "build.ninja")):
            run_quietly(["meson", "setup", self.path, *options])
        run_quietly(["ninja", "-C", self.path, "build.ninja"])
        self.tests = self.introspect("tests")
        self.outputs = {target["id"]: os.path.relpath(target["filename"][0], self.path)
                        for target in self.introspect("targets") if target["build_by_default"]}
        self.sanitized = any(option["name"] == "b_sanitize" and "address" in option["value"]
                             for option in self.introspect("buildoptions"))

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
            run_quietly(["ninja", "-C", self.path, f"-j{jobs}", *sorted(set(targets))])
            print(f"built    {os.path.relpath(self.path, TOP)}  ({time.monotonic() - start:.1f} s)", flush=True)
