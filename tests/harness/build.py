"""Prepares what tests need: packages, the builds of the presets, and the guest images."""
import fcntl
import os
import subprocess

from report import TOP, Report

JOBS = str(os.cpu_count() or 2)
done = {}  # build folder -> whether its whole build passed in this run
SECTIONS = ("build", "web", "run", "guest", "launcher", "test")  # of deploy/packages.txt
CCACHE = {"CCACHE_BASEDIR": TOP, "CCACHE_NOHASHDIR": "1"}


def build_dir(name):
    return os.path.join(TOP, "build", name)


def lock(name):
    """Only one run at a time builds and tests in a folder; the lock lives as long as the file is open."""
    os.makedirs(build_dir(name), exist_ok=True)
    handle = open(os.path.join(build_dir(name), ".tests-run.lock"), "w", encoding="utf-8")
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        print(f"another ./tests/run works in build/{name}; waiting for it", flush=True)
        fcntl.flock(handle, fcntl.LOCK_EX)
    return handle


def build(report, preset, name=None, targets=(), timeout=3600, label=None):
    """Configures and builds a preset, and records one result. Warnings are errors."""
    name = name or preset
    if not targets and name in done:
        return done[name]
    script = 'cmake --preset "$1" -B "$2" -DATL_WERROR=ON >/dev/null && shift && exec ninja -C "$@"'
    command = ["bash", "-c", script, "build", preset, build_dir(name), "-k", "20", "-j", JOBS, *targets]
    good = report.run(label or f"build/{name}", command, timeout, env=CCACHE)
    if not targets:
        done[name] = good
    return good


def configure(preset: str) -> None:
    """Installs the compiler first. Without it, CMake leaves a cache with which each later build fails."""
    subprocess.run(["tools/install-packages.sh", *SECTIONS], cwd=TOP, check=True)
    subprocess.run(["cmake", "--preset", preset], cwd=TOP, stdout=subprocess.DEVNULL, check=True)


def install_packages(report: Report, *more_sections: str) -> bool:
    command = ["tools/install-packages.sh", *SECTIONS, *more_sections]
    return report.run("-".join(["packages", *more_sections]), command, 3600)


def make_guest_images(report: Report) -> bool:
    """Builds the images once, before several tests want them at the same time."""
    if "guest" not in done:
        done["guest"] = report.run("build/guest", ["deploy/guest-image/build.sh", build_dir("guest")], 1800)
    return done["guest"]
