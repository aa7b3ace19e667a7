#!/usr/bin/python3
"""Measures a whole node: the memory of its services when idle and after use, a VM start compared with plain libvirt, and long
lists of fake guests through the gateway, the bus and config-store.

usage: bench_node.py [BUILD_FOLDER]     a release build (build/release); needs root; uses private namespaces

Prints one line per figure, with its goal if it has one."""
import subprocess
import sys
import time
from statistics import median

import libvirt

import support_path  # noqa: F401
from support.node import ALL_SERVICES, NodeEnv
from support.paths import binary
from support.rest import ADMIN, Rest
from support.wait import wait_for_api
import raw_libvirt
from measure import Client, block_sigterm, cpu_seconds, exit_on_sigterm, pss_mib, report

MEMORY_GOAL_MIB = 64  # for all services
IDLE_GOAL_PERCENT = 0.5  # for all services of an empty node
VM_GOAL = 1.1
GROWTH_GOAL = 12  # the time of a list with ten times the guests
ROUNDS = 15
WARM_ROUNDS = 2
IDLE_S = 20


def stop(env):
    block_sigterm()
    env.stop()
    exit_on_sigterm()


# --- memory ---

def memory(env, when, goal=None):
    total = 0
    for service in ALL_SERVICES:
        used = pss_mib(env.pid(service))
        total += used
        report(f"memory {when}, {service} (PSS)", used, "MiB")
    report(f"memory {when}, all services (PSS)", total, "MiB", goal, guarded=True)


def use(env):
    """A login with a password, then a thousand requests of three kinds."""
    login = Rest(env.node.url, env.ca)
    login.login(ADMIN, env.password)
    urls = [env.node.url + "/api2/json" + path for path in ("/version", "/cluster/resources", env.path("status"))]
    done = env.run("h2load", "-n", "1000", "-c", "4", "-m", "4", "-H", f"Authorization: PVEAPIToken={env.token}", *urls)
    if "1000 2xx" not in done.stdout:
        raise SystemExit(f"not all requests succeeded:\n{done.stdout}")


# --- start of a virtual machine ---

class VmStart:
    """In turns: a start through REST until its task has ended, and virDomainCreateXML of the XML that the agent made."""

    def __init__(self, env):
        self.env = env
        self.client = Client(env.rest.host, env.rest.port, env.rest.context, env.token)
        env.set_up_storage()
        env.make_vm(100)  # makes libvirt cache QEMU's capabilities
        self.engine = raw_libvirt.connect(env.node.private)
        self.xml = self.engine.lookupByName("atoll-100").XMLDesc(libvirt.VIR_DOMAIN_XML_INACTIVE)
        self.turn("stop")

    def turn(self, verb):
        begin = time.perf_counter()
        upid = self.client.call("POST", self.env.path("qemu", 100, "status", verb))
        return (self.client.wait(self.env.name, upid) - begin) * 1000

    def bare(self):
        begin = time.perf_counter()
        domain = self.engine.createXML(self.xml)
        took = (time.perf_counter() - begin) * 1000
        domain.destroy()
        wait_for_api("the agent to see its end", 20, lambda: self.client.call(
            "GET", self.env.path("qemu", 100, "status", "current"))["status"] == "stopped")
        return took

    def measure(self):
        ours, bare = [], []
        for _ in range(WARM_ROUNDS + ROUNDS):
            ours.append(self.turn("start"))
            self.turn("stop")
            bare.append(self.bare())
        ours, bare = median(ours[WARM_ROUNDS:]), median(bare[WARM_ROUNDS:])
        report(f"start of a virtual machine through REST, until its task ended, median of {ROUNDS}", ours, "ms")
        report("start of the same by libvirt, on an open connection", bare, "ms")
        report("ratio", ours / bare, "x", VM_GOAL)


# --- thousands of guests ---

def list_time(env, path, expected):
    """Milliseconds of one request on an open connection (HTTP/2, TLS), median of many, by curl's own clock."""
    count = 41
    rows = len(env.rest.get(path))
    if rows < expected:
        raise SystemExit(f"{path} lists {rows} rows, not {expected}")
    url = env.node.url + "/api2/json" + path
    done = env.run("curl", "-sS", "--http2", "--cacert", env.ca, "-H", f"Authorization: PVEAPIToken={env.token}",
                   "-w", "%{http_code} %{http_version} %{num_connects} %{time_total}\n",
                   *[word for _ in range(count) for word in ("-o", "/dev/null", url)], timeout=120)
    answers = [line.split() for line in done.stdout.splitlines()[1:]]  # skips the request that opened the connection
    if any(answer[:3] != ["200", "2", "0"] for answer in answers):
        raise SystemExit(f"{path} did not answer 200 over one HTTP/2 connection: {answers[:3]}")
    return median(float(answer[3]) * 1000 for answer in answers)


def idle(env, guests):
    """Measures the periodic work of the services without any request, in percent of one processor."""
    time.sleep(3)
    before = {service: cpu_seconds(env.pid(service)) for service in ALL_SERVICES}
    time.sleep(IDLE_S)
    used = {service: (cpu_seconds(env.pid(service)) - before[service]) / IDLE_S * 100 for service in ALL_SERVICES}
    for service in ("compute-agent", "config-store"):
        report(f"idle with {guests} guests, {service}, of one processor", used[service], "%")
    report(f"idle with {guests} guests, all services, of one processor", sum(used.values()), "%",
           None if guests else IDLE_GOAL_PERCENT, guarded=True)


def many(guests):
    """Half virtual machines, half containers; their files are written in transactions of a hundred.
    Returns the time of the list of all guests."""
    half = guests // 2
    env = NodeEnv(f"bench{guests}", extra={"compute-agent": ["--driver", "fake", "--fake-guests", str(half), "--lxc-driver",
                                                             "fake", "--fake-containers", str(half)]})
    try:
        begin = time.monotonic()
        env.run(binary("bench_guests"), env.node.run_dir, env.name, str(half), str(half), timeout=100)
        wait_for_api("all guests to run", 60, lambda: guests == len(
            [row for row in env.rest.get("/cluster/resources", type="vm") if row["status"] == "running"]))
        report(f"{guests} guests written and shown as running", time.monotonic() - begin, "s")
        list_ms = list_time(env, "/cluster/resources", guests)
        report(f"GET /cluster/resources, {guests} guests", list_ms, "ms", guarded=True)
        report(f"GET /nodes/NODE/qemu, {half} of them", list_time(env, env.path("qemu"), half), "ms")
        report(f"GET /nodes/NODE/lxc, {half} of them", list_time(env, env.path("lxc"), half), "ms", guarded=True)
        idle(env, guests)
        memory(env, f"with {guests} guests")
        report(f"ha-crm with {guests} guests (PSS)", pss_mib(env.pid("ha-crm")), "MiB", guarded=True)
        return list_ms
    finally:
        stop(env)


def main():
    exit_on_sigterm()
    env = NodeEnv("bench")
    try:
        time.sleep(5)  # until the start-up work is done
        memory(env, "at rest", MEMORY_GOAL_MIB)
        idle(env, 0)
        use(env)
        time.sleep(3)
        memory(env, "after a login and 1,000 requests", MEMORY_GOAL_MIB)
        VmStart(env).measure()
    finally:
        stop(env)
    few_ms, many_ms = many(1000), many(10000)
    report("GET /cluster/resources, ten times the guests", many_ms / few_ms, "x", GROWTH_GOAL)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"{error}: {error.stderr}")
