"""Counts results, prints them as they come and keeps one log file per step."""
import contextlib
import os
import signal
import subprocess
import sys
import threading
import time

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
CLEAN_UP_S = 180  # more than contain.py needs after SIGTERM
running: set[subprocess.Popen[bytes]] = set()
interrupted = threading.Event()


class Report:
    """The results of a run so far."""

    def __init__(self, log_dir: str, may_skip: bool = False) -> None:
        self.may_skip = may_skip
        self.log_dir = log_dir
        self.lock = threading.RLock()
        self.passed = 0
        self.failed = []
        self.skipped = []
        os.makedirs(log_dir, exist_ok=True)

    def branch(self) -> "Report":
        """Returns an empty report for one test. merge() adds its results to this one."""
        other = Report(self.log_dir, self.may_skip)
        other.lock = self.lock
        return other

    def merge(self, other: "Report") -> None:
        with self.lock:
            self.passed += other.passed
            self.failed += other.failed
            self.skipped += other.skipped

    def log_path(self, name):
        return os.path.join(self.log_dir, name.replace("/", "-") + ".log")

    def say(self, text):
        print(text + "\n", end="", flush=True)  # one write, because several threads report

    def add(self, name, ok, seconds, log=None, why="", count=1, failures=()):
        """Records one program: `count` tests passed, or the tests in `failures` failed."""
        if ok:
            self.passed += count
            self.say(f"  ok    {name}  ({str(count) + ' tests, ' if count > 1 else ''}{seconds:.1f} s)")
        else:
            self.failed += [f"{name}.{test}" for test in failures] or [name]
            self.say(f"  FAIL  {name}  ({seconds:.1f} s)" + (f": {why}" if why else ""))
            if log:
                self.show_tail(log)
                self.say(f"        log: {os.path.relpath(log, TOP)}")

    def skip(self, name, why):
        self.skipped.append(name)
        self.say(f"  skip  {name}: {why}")

    def skip_or_fail(self, name: str, why: str) -> None:
        """Records a test that lacked root, a program or a file. The gate and the long tests must provide these."""
        if self.may_skip:
            self.skip(name, why)
        else:
            self.add(name, False, 0, why=f"it did not run: {why}")

    def show_tail(self, log, lines=25):
        try:
            with open(log, encoding="utf-8", errors="replace") as text:
                tail = text.read().splitlines()[-lines:]
        except OSError:
            return
        for line in tail:
            self.say("        | " + line[:300])

    def run(self, name, command, timeout, env=None, cwd=TOP):
        """Runs one command as one result. Exit code 77 is a skip, whose reason is the last line."""
        log = self.log_path(name)
        begin = time.monotonic()
        code, why = run_logged(command, log, timeout, env, cwd)
        seconds = time.monotonic() - begin
        if code == 77:
            with open(log, encoding="utf-8", errors="replace") as text:
                last = (text.read().strip().splitlines() or ["no reason given"])[-1]
            self.skip_or_fail(name, last)
            return self.may_skip
        with self.lock:
            self.add(name, code == 0, seconds, log, why)
        return code == 0

    def summary(self):
        if self.failed:
            self.say("Failed: " + ", ".join(self.failed[:40]))
        self.say(f"{self.passed} passed, {len(self.failed)} failed, {len(self.skipped)} skipped")
        return 1 if self.failed else 0


def pass_on_priority(pid: int) -> None:
    """Gives a new session the nice value of this thread. With autogroups, that of a process counts only within its session."""
    if nice := os.getpriority(os.PRIO_PROCESS, 0):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/autogroup", "w", encoding="ascii") as group:
            group.write(str(nice))


def run_logged(command, log, timeout, env=None, cwd=TOP):
    """Runs a command in a new session; a timeout ends the whole session. Returns (code, why)."""
    if interrupted.is_set():
        sys.exit(130)
    environment = dict(os.environ)
    environment.update(env or {})
    with open(log, "wb") as out:
        out.write(("$ " + " ".join(command) + "\n").encode())
        out.flush()
        child = subprocess.Popen(command, stdout=out, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                                 cwd=cwd, env=environment, start_new_session=True)
        running.add(child)
        pass_on_priority(child.pid)
        try:
            code = child.wait(timeout=timeout)
            return code, "" if code == 0 else f"exit code {code}"
        except (subprocess.TimeoutExpired, KeyboardInterrupt) as reason:
            end_sessions([child])
            if isinstance(reason, KeyboardInterrupt):
                sys.exit(130)
            out.write(f"\nended after {timeout:.0f} s\n".encode())
            return 124, f"took longer than {timeout:.0f} s"
        finally:
            running.discard(child)


def end_all_commands() -> None:
    """Ends the commands of other threads, which get no KeyboardInterrupt. Their next command ends them too."""
    interrupted.set()
    end_sessions(list(running))


def has_processes(groups: list[int]) -> bool:
    """Ignores zombies, because the init of a container may never reap them."""
    listing = subprocess.run(["ps", "-eo", "pgid=,state="], capture_output=True, text=True, check=True).stdout
    return any(int(group) in groups and state != "Z" for group, state in map(str.split, listing.splitlines()))


def end_sessions(children: list[subprocess.Popen[bytes]]) -> None:
    """Sends SIGTERM first, so that tests can remove their nodes. Waits for each whole group, because ctest exits at once."""
    groups = [child.pid for child in children]
    for number, seconds in ((signal.SIGTERM, CLEAN_UP_S), (signal.SIGKILL, 10)):
        for group in groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, number)
        deadline = time.monotonic() + seconds
        while has_processes(groups) and time.monotonic() < deadline:
            time.sleep(0.2)
    for child in children:
        child.poll()
