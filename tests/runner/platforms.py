"""Runs tests on other platforms: an old kernel, systemd, Kubernetes, other Debian releases and arm64."""
import os
import shutil
import subprocess
import sys

from . import TOP, catalog
from .build import OPTIMIZED, QUICKSTART, Build, builder, install_packages, run_quietly, share_compiler_cache
from .execute import Test
from .schedule import run_queue

SUITES = {"12": "bookworm", "13": "trixie", "sid": "unstable"}
ARM64_GUEST = "arm64-16k"
GUESTS = "6.1", "6.12", ARM64_GUEST
SYSROOT = os.path.join(TOP, "build-arm64-sysroot")
QEMU = ["qemu-aarch64", "-cpu", "cortex-a72", "-L", os.path.join(SYSROOT, "root")]
# Seeds from 100000 on draw further features.
SEEDS = [*(f"--seed {seed}" for seed in (2, 6, 7, 100001, 100002, 100003)), "--mounts --seed 1", "--mounts --seed 2"]
# These need what QEMU's user mode lacks: preadv2() or pwritev2(), PR_SET_CHILD_SUBREAPER, and MADV_RANDOM.
NOT_EMULATED = {"io-disk", "io-disk_faults", "io-work", "mount-core_dump", "mount-mappings"}
KUBERNETES_PROGRAMS = "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kubectl", "helm"


def script(*path):
    return os.path.join(TOP, "tests", *path)


def require_root(option):
    if os.geteuid() != 0:
        sys.exit(f"test: {option} needs root; use sudo")


def suite_of(name):
    """Returns Debian's name for a release such as 'debian-13', or None."""
    name = name.lower().removeprefix("debian").lstrip("-: ")
    return name if name in SUITES.values() else SUITES.get(name)


def cross_build() -> Build:
    run_quietly([script("platform", "arm64-sysroot"), SYSROOT])
    return Build("build-arm64", "--cross-file", os.path.join(SYSROOT, "cross.ini"), "-Ddebug=false", "-Dwerror=true")


def run_on_old_kernel(args):
    require_root("--old-kernel")
    if not args.build_dir:
        install_packages("--tests", "--old-kernel")
    native = (args.build_dir,) if args.build_dir else OPTIMIZED
    failed = []
    for guest in args.guest or GUESTS:
        build = cross_build() if guest == ARM64_GUEST else Build(*native)
        build.make(["quorumfs"], args.jobs)
        if subprocess.call([script("old-kernel", "run"), guest, os.path.join(build.path, "quorumfs"), *args.names]):
            failed.append(guest)
    if failed:
        print(f"test: failed on {', '.join(failed)}")
    return 1 if failed else 0


def run_under_systemd(parts):
    require_root("--systemd")
    cache = os.path.join(TOP, "build-systemd")
    install_packages("--package", "--systemd")
    return (subprocess.call([script("systemd", "prepare"), cache])
            or subprocess.call([script("systemd", "run"), cache, *parts]))


def run_portable(parts):
    require_root("--portable")
    if os.uname().machine != "x86_64" or not shutil.which("micromamba"):
        sys.exit("test: --portable needs an x86-64 machine, and micromamba in PATH for glibc 2.34")
    cache = os.path.join(TOP, "build-portable-tests")
    install_packages("--portable", "--arm64")
    share_compiler_cache()
    for arch in ("x86_64", "arm64") if not parts or {"arm64", "arm64-start"} & set(parts) else ("x86_64",):
        run_quietly([os.path.join(TOP, "scripts", "package"), "--portable", "--arch", arch], **builder())
    return (subprocess.call([script("portable", "prepare"), cache])
            or subprocess.call([script("portable", "run"), cache, *parts]))


def provide_kubernetes(may_install):
    """Puts the programs of Kubernetes in PATH. Debian has no package of its servers."""
    require_root("--kubernetes")
    os.environ["PATH"] = os.path.join(TOP, "build-kubernetes", "bin") + os.pathsep + os.environ["PATH"]
    if may_install:
        install_packages("--kubernetes")
    missing = [program for program in KUBERNETES_PROGRAMS if not shutil.which(program)]
    if missing:
        sys.exit(f"test: --kubernetes needs {', '.join(missing)}; put micromamba in PATH, and run "
                 "scripts/setup --kubernetes")


def run_in_distro(args):
    require_root("--distro")
    install_packages("--distro")
    tier = [] if args.tier == "basic" else ["--" + args.tier]
    return subprocess.call([script("platform", "distro"), suite_of(args.distro), *tier, *args.names])


def emulated_programs(cross, selection, results):
    for test in cross.tests:
        name = "arm64/" + test["name"]
        if not catalog.SANITIZED & catalog.suites(test) or not selection.includes(name, catalog.program_tier(test)):
            continue
        if test["name"] in NOT_EMULATED:
            results.skip(name, "it does not work in QEMU's user mode")
            continue
        program = catalog.program(cross, test, selection)
        program.name, program.command = name, [*QEMU, *program.command]
        yield program


def seed_comparisons(native, cross, selection):
    for options in SEEDS:
        name = options.replace("--", "").replace(" ", "-")
        if selection.includes("arm64/" + name, "quick"):
            command = [script("platform", "same-seed"), options, os.path.join(native.path, "quorumfs"),
                       *QEMU, os.path.join(cross.path, "quorumfs")]
            yield Test("arm64/" + name, command, os.path.join(cross.path, f"test-{name}.log"), catalog.CASE_LIMIT)


def run_on_arm64(args, selection, results):
    require_root("--arm64")
    native = Build(args.build_dir) if args.build_dir else Build(*QUICKSTART)
    cross = cross_build()
    tests = [*emulated_programs(cross, selection, results), *seed_comparisons(native, cross, selection)]
    selection.require_matches()
    native.make(["quorumfs"], args.jobs)
    cross.make(["quorumfs", *(target for test in tests for target in test.targets)], args.jobs)
    run_queue(tests, args.jobs, results.add)
