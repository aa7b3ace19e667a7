"""Asks git which files exist and which have changed. As a program, it checks the messages of new commits."""
import os
import re
import subprocess
import sys

from report import TOP

SUBJECT_COLUMNS = 72


def git(*arguments: str) -> list[str]:
    """Returns the lines that git prints; none if the command fails."""
    done = subprocess.run(["git", "-C", TOP, "-c", "core.quotePath=false", *arguments], capture_output=True, text=True,
                          check=False)
    return done.stdout.splitlines() if done.returncode == 0 else []


def all_files() -> list[str]:
    """Returns the files of the tree, including new ones that git does not ignore."""
    names = git("ls-files", "--cached", "--others", "--exclude-standard")
    if not names:
        raise SystemExit(f"git lists no files in {TOP}; the tests need a git checkout")
    return sorted(name for name in set(names) if os.path.isfile(os.path.join(TOP, name)))


def changed_files(base: str) -> list[str]:
    """Returns the files that differ from the last commit shared with `base`; all files if there is no such commit."""
    shared = git("merge-base", base, "HEAD") or git("merge-base", f"origin/{base}", "HEAD")
    if not shared:
        return all_files()
    changed = {*git("diff", "--name-only", shared[0]), *git("ls-files", "--others", "--exclude-standard")}
    return [name for name in all_files() if name in changed]


def faults_of_message(message: str) -> list[str]:
    subject, _, body = message.strip().partition("\n")
    rules = (("its subject is not `component: sentence`", re.fullmatch(r"[\w./, -]+: \S.*", subject)),
             (f"its subject has more than {SUBJECT_COLUMNS} columns", len(subject) <= SUBJECT_COLUMNS),
             ("it has no body with the reason", body.strip()))
    return [fault for fault, is_met in rules if not is_met]


def faults_of_commits(base: str) -> list[str]:
    """Checks the messages of the commits that `base` lacks. Those that it has can no longer be changed."""
    return [f"commit {commit[:8]}: {fault}" for commit in git("rev-list", "--no-merges", f"{base}..HEAD")
            for fault in faults_of_message("\n".join(git("log", "-1", "--format=%B", commit)))]


def commit_number() -> int:
    """Returns a number that grows with each commit. A shallow clone cannot count commits and uses the commit time."""
    shallow = git("rev-parse", "--is-shallow-repository") == ["true"]
    return int((git("log", "-1", "--format=%ct") if shallow else git("rev-list", "--count", "HEAD"))[0])


if __name__ == "__main__":
    sys.exit("\n".join(faults_of_commits("main")) or None)
