#!/usr/bin/python3
"""A list and a search over 20 simulated sites with 1,000 guests each, against one cluster of 20,000 guests.

The sites answer with the rows of that cluster. One of them falls silent before the measurement.

usage: bench_sites.py BUILD-DIR     a release build; root."""
import http.server
import json
import socketserver
import ssl
import sys
import threading
import time
from collections.abc import Callable
from statistics import median
from typing import Any

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import binary
from support.sites import fingerprint_of
from support.wait import wait_for
from measure import Client, cpu_seconds, exit_on_sigterm, pss_mib, report

SITES, GUESTS, ROUNDS = 20, 1000, 21
OWN, VIEW = "/cluster/resources?type=vm", "/cluster/sites/resources?type=vm"


def serve_site(env: NodeEnv, rows: list[Any], answers: threading.Event) -> str:
    """Listens on this end of the node's link, with the node's certificate. Returns the address."""
    data = {"cluster/resources": rows, "nodes": [], "cluster/tasks": [], "version": {"version": "9"}}
    bodies = {f"/api2/json/{path}": json.dumps({"data": value}).encode() for path, value in data.items()}

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:  # noqa: N802
            answers.wait()
            self.send_response_only(200 if self.path in bodies else 501)
            self.send_header("Content-Length", str(len(bodies.get(self.path, b""))))
            self.end_headers()
            self.wfile.write(bodies.get(self.path, b""))

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{env.node.state_dir}/gateway/last-good.pem")
    host = f"{env.node.network}.{env.node.host_number + 1}"
    server = socketserver.ThreadingTCPServer((host, 0), Handler)
    server.daemon_threads = True
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"{host}:{server.server_address[1]}"


def fetch(client: Client, path: str) -> None:
    """Does not parse the answer, which would hide the difference."""
    client.connection.request("GET", "/api2/json" + path, headers=client.headers)
    answer = client.connection.getresponse()
    assert len(answer.read()) > 100 and answer.status == 200, answer.reason


def compare(title: str, own: Callable[[], object], view: Callable[[], object]) -> None:
    times: tuple[list[float], list[float]] = ([], [])
    for _ in range(ROUNDS):
        for action, results in zip((own, view), times):
            begin = time.perf_counter()
            action()
            results.append((time.perf_counter() - begin) * 1000)
    report(f"{title}: one cluster of {SITES * GUESTS} guests", median(times[0]), "ms")
    report(f"{title}: {SITES} sites, one of them silent", median(times[1]), "ms")
    report(f"{title}: ratio", median(times[1]) / median(times[0]), "x", 2)


def processor_ms(env: NodeEnv, action: Callable[[], object]) -> float:
    """Returns the time that the services spend on one request. Other work on the machine changes it little."""
    pids = [env.pid(name) for name in ("api-gateway", "config-store", "site-agent")]
    before = sum(map(cpu_seconds, pids))
    for _ in range(ROUNDS):
        action()
    return float(sum(map(cpu_seconds, pids)) - before) * 1000 / ROUNDS


def measure_view(env: NodeEnv) -> None:
    half = str(SITES * GUESTS // 2)
    env.run(binary("bench_guests"), env.node.run_dir, env.name, half, half, timeout=300)
    wait_for("the guests", 300, lambda: sum(row["status"] == "stopped" for row in env.rest.get(OWN)) == SITES * GUESTS, 2)
    rows = env.rest.get(OWN)
    for number in range(SITES):
        answers = threading.Event()
        answers.set()
        env.rest.post("/sites", site=f"s{number}", token="bench@pve!view=secret", fingerprints=fingerprint_of(env.rest),
                      addresses=serve_site(env, rows[number::SITES], answers))
    wait_for("the view", 300, lambda: len(env.rest.get(VIEW)) == len(rows), 2)
    answers.clear()
    time.sleep(6)  # its next poll hangs

    client = Client(env.rest.host, env.rest.port, env.rest.context, env.token)
    compare("list", lambda: fetch(client, OWN), lambda: fetch(client, VIEW))
    report("list: processor time for one cluster", processor_ms(env, lambda: fetch(client, OWN)), "ms")
    report(f"list: processor time for {SITES} sites", processor_ms(env, lambda: fetch(client, VIEW)), "ms")
    # A cluster has no search of its own, so a client needs at least its list.
    compare("search", lambda: fetch(client, OWN), lambda: fetch(client, f"{VIEW}&search={rows[-1]['name']}"))
    report("site-agent (PSS)", pss_mib(env.pid("site-agent")), "MiB", guarded=True)


def main() -> int:
    exit_on_sigterm()
    env = NodeEnv("benchsites", extra={"compute-agent": ["--driver", "fake", "--lxc-driver", "fake"]})
    try:
        measure_view(env)
    finally:
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
