"""Builds an earlier commit. The first run needs the history of the repository."""
import fcntl
import os

from .commands import run
from .paths import TOP
from .rest import Rest

PREVIOUS_RELEASE, PREVIOUS_FORMAT = "b9c93f43", 5  # release 0.3


def build_released(commit: str) -> str:
    """Returns the folder of its release build."""
    Rest.checks_answers = False  # the old release fails some checks
    source = os.path.join(TOP, "build", f"released-{commit}")
    with open(f"{source}.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests share the build
        return build_in(source, commit)


def build_in(source: str, commit: str) -> str:
    if not os.path.exists(os.path.join(source, "CMakeLists.txt")):
        os.makedirs(source, exist_ok=True)
        run("git", "-C", TOP, "archive", "--output", f"{source}.tar", commit)
        run("tar", "-xf", f"{source}.tar", "-C", source)
    build = os.path.join(source, "build", "release")
    if not os.path.exists(os.path.join(build, "done")):
        run("cmake", "--preset", "release", "-S", source, "-DCMAKE_C_FLAGS=-w", timeout=600)  # a newer compiler warns more
        run("ninja", "-C", build, "programs", timeout=3600)
        run("touch", os.path.join(build, "done"))
    return build
