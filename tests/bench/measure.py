"""Shared code of the benchmarks: figures with goals, memory and processor time, and a keep-alive client."""
import http.client
import json
import signal
import sys
import time
import urllib.parse

MIB = 1 << 20


def exit_on_sigterm():
    """Turns SIGTERM into a normal exit, so that `finally` blocks and atexit handlers run without interruption."""
    def end(*_):
        block_sigterm()
        sys.exit("ended by a signal")
    signal.signal(signal.SIGTERM, end)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])


def block_sigterm():
    """Delays SIGTERM until the clean-up is done."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def report(name, value, unit, goal=None, guarded=None):
    """Prints one figure. `run --against` compares the guarded figures, by default those with a goal. Less must be better."""
    verdict = "" if goal is None else f"   goal {goal} {unit}: {'held' if value <= goal else 'missed'}"
    mark = "   guarded" if guarded or (guarded is None and goal is not None) else ""
    print(f"{name:70s} {value:9.2f} {unit}{verdict}{mark}", flush=True)


def pss_mib(pid):
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


def cpu_seconds(pid):
    """Processor time that a process has used. The clock's id is that of clock_getcpuclockid()."""
    return time.clock_gettime(~pid << 3 | 2)


class Client:
    """A minimal client for timing. Unlike Rest it keeps its connection open, so that no TLS handshake is measured."""

    def __init__(self, host, port, context, token):
        self.connection = http.client.HTTPSConnection(host, port, context=context, timeout=60)
        self.headers = {"Authorization": "PVEAPIToken=" + token, "Content-Type": "application/x-www-form-urlencoded"}
        self.may_wait = True

    def renew(self):
        """Opens and warms up a new connection, because the gateway closes idle ones."""
        self.connection.close()
        self.call("GET", "/version")

    def call(self, method, path, **form):
        self.connection.request(method, "/api2/json" + path, urllib.parse.urlencode(form) or None, headers=self.headers)
        answer = self.connection.getresponse()
        body = answer.read()
        if answer.status != 200:
            raise SystemExit(f"{method} {path}: {answer.status} {answer.reason}")
        return json.loads(body)["data"]

    def offers(self, path: str) -> bool:
        self.connection.request("GET", "/api2/json" + path, headers=self.headers)
        answer = self.connection.getresponse()
        answer.read()
        return answer.status == 200

    def await_status(self, path):
        """An older commit refuses `wait`, and is polled."""
        if self.may_wait:
            self.connection.request("GET", f"/api2/json{path}?wait=20", headers=self.headers)
            answer = self.connection.getresponse()
            body = answer.read()
            if answer.status == 200:
                return json.loads(body)["data"]
            self.may_wait = False
        return self.call("GET", path)

    def wait(self, node, upid, step=0.002):
        """Waits for a task and returns the time at which its end was seen."""
        while True:
            status = self.await_status(f"/nodes/{node}/tasks/{upid}/status")
            now = time.perf_counter()
            if status["status"] == "stopped":
                if status["exitstatus"] != "OK":
                    raise SystemExit(f"{upid}: {status['exitstatus']}")
                return now
            time.sleep(step)
