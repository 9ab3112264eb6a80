"""Installs and builds what a benchmark needs, and isolates its network."""
import ctypes
import os
import platform
import re
import resource
import shutil
import subprocess
import sys
from pathlib import Path

from .system import TOP, Failure, run

BASELINE_COMMIT = "3a0ffabf"    # release 0.14.0
RELEASE = ("-Dbuildtype=release", "-Dtests=false")
CLONE_NEWNET = 0x40000000


def install(packages: list[str]) -> None:
    missing = [name for name in packages
               if b"install ok installed" not in subprocess.run(["dpkg", "-s", name], capture_output=True).stdout]
    if missing:
        print("bench: installing", *missing, file=sys.stderr)
        run("apt-get", "update")
        run("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-y", "--no-install-recommends",
            "-o", "DPkg::Lock::Timeout=600", *missing)


def provide_consul() -> None:
    """Puts it in PATH. Debian has no package of it."""
    os.environ["PATH"] = f"{TOP}/build-peers/bin:{os.environ['PATH']}"
    os.environ["CHECKPOINT_DISABLE"] = "1"      # It must not look for updates.
    if not shutil.which("consul"):
        subprocess.run([TOP / "scripts/setup", "--peers"], stdout=sys.stderr)
    if not shutil.which("consul"):
        raise Failure("consul is not installed; put it or micromamba in PATH")


def build_release(source: Path, build: Path) -> None:
    print(f"bench: building {build}", file=sys.stderr)
    run(source / "scripts/setup")
    run(source / "scripts/build", build, *RELEASE)


def build_baseline(build: Path) -> None:
    source = build.parent
    if not (source / "meson.build").exists():
        source.mkdir(exist_ok=True)
        try:
            run("git", "-C", TOP, "archive", "-o", source / "source.tar", BASELINE_COMMIT)
        except Failure as error:
            raise Failure(f"{error}\nPass an older build with --baseline.") from error
        run("tar", "xf", source / "source.tar", "-C", source)
    build_release(source, build)


def isolate() -> None:
    """Moves this process to a new network namespace, so that the servers are unreachable from outside."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise Failure(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    run("ip", "link", "set", "lo", "up")
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))      # passthrough_ll keeps every inode open.


def hardware(data: Path) -> str:
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    filesystem = run("findmnt", "-no", "FSTYPE", "-T", data).split()[-1]
    return (f"{len(os.sched_getaffinity(0))} cores ({models[0]}), {memory:.0f} GiB of RAM, {filesystem}, "
            f"Linux {platform.release().partition('-')[0]}")
