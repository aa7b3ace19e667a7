#!/usr/bin/python3
"""Container start through REST, compared with `lxc-start` in the same run.

usage: bench_ct.py BUILD-DIR [ROUNDS]     needs root; uses private namespaces and folders

It measures the time until liblxc reports the container as running, with the same configuration and root file system. For REST
that is when the agent's run file appears (polled every 0.2 ms); for lxc-start -d, when it returns.

Both containers are privileged. The measurements alternate, so that noise affects both sides."""
import os
import subprocess
import sys
import time
from statistics import median

import support_path  # noqa: F401
from support.commands import sh
from support.ct_node import NODE, CtNode
from support.deploy import certs, cleanup
from support.namespaces import isolate
from support.rest import Rest
from measure import Client, block_sigterm, exit_on_sigterm, report

GOAL = 1.4


def until_gone(path):
    while os.path.exists(path):
        time.sleep(0.002)


class Bench:
    def __init__(self, node):
        self.node = node
        self.run = os.path.join(node.run_dir, "lxc", "101")
        self.plain = os.path.join(node.top, "plain", "101")
        self.times = {"runs": [], "answered": [], "lxc-start": []}
        certs.make(node.state, NODE, [])
        node.up()
        node.spawn("api-gateway", "--listen", "127.0.0.1:8006")
        local = os.path.join(node.top, "local")
        node.api("create", "/storage", storage="local", type="dir", path=local, content="rootdir,vztmpl")
        os.makedirs(os.path.join(local, "template", "cache"), exist_ok=True)
        sh("cp busybox.tar.zst local/template/cache/; chown -R atoll-storage: local", node.top)
        value = node.api("create", "/access/users/root@pam/token/bench", privsep=0)["value"]
        context = Rest("https://127.0.0.1:8006", os.path.join(node.state, "ca.pem")).context
        self.client = Client("127.0.0.1", 8006, context, "root@pam!bench=" + value)

    def turn(self, verb):
        return self.client.call("POST", f"/nodes/{NODE}/lxc/101/status/{verb}")

    def make(self):
        """Creates Atoll's container, and starts it once to copy its configuration for lxc-start."""
        self.node.task(self.node.api(
            "create", f"/nodes/{NODE}/lxc", vmid=101, ostemplate="local:vztmpl/busybox.tar.zst", hostname="ct101",
            memory=64, swap=0, unprivileged=0, rootfs="local:0.03", net0="name=eth0,bridge=vmbr0,ip=10.66.1.5/24"))
        self.client.wait(NODE, self.turn("start"))
        os.makedirs(os.path.join(self.plain, "rootfs"))
        os.chmod(os.path.dirname(self.plain), 0o755)
        with open(os.path.join(self.run, "config"), encoding="utf-8") as text:
            config = text.read()
        sh(f"cp {self.run}/seccomp {self.plain}/", self.node.top)
        self.client.wait(NODE, self.turn("stop"))
        with open(os.path.join(self.plain, "config"), "w", encoding="utf-8") as out:
            out.write(config.replace(self.run, self.plain).replace("monitor-101", "plain-monitor")
                      .replace("/101\n", "/plain\n") + "lxc.net.0.link = vmbr0\n")

    def round(self):
        """Measures one start by Atoll, then one by lxc-start."""
        begin = time.perf_counter()
        upid = self.turn("start")
        self.times["answered"].append(time.perf_counter() - begin)
        while not os.path.exists(os.path.join(self.run, "run")):
            time.sleep(0.0002)
            if time.perf_counter() - begin > 10:
                self.client.wait(NODE, upid)
                raise SystemExit("the container did not come up")
        self.times["runs"].append(time.perf_counter() - begin)
        self.client.wait(NODE, upid)
        self.halt()
        self.round_plain()

    def halt(self):
        self.client.wait(NODE, self.turn("stop"))
        until_gone(os.path.join(self.run, "run"))

    def round_plain(self):
        folder = os.path.dirname(self.plain)
        sh(f"mount -o loop local/images/101/vm-101-disk-0.raw {self.plain}/rootfs", self.node.top)
        begin = time.perf_counter()
        subprocess.run(["lxc-start", "-d", "-n", "101", "-P", folder], check=True)
        self.times["lxc-start"].append(time.perf_counter() - begin)
        subprocess.run(["lxc-stop", "-k", "-n", "101", "-P", folder], check=True)
        cgroup = cleanup.container_cgroup(self.node.run_dir)
        sh(f"umount {self.plain}/rootfs; rmdir /sys/fs/cgroup/*/{cgroup}/plain* 2>/dev/null || true",
           self.node.top)

    def report(self, rounds):
        ms = {name: median(values) * 1000 for name, values in self.times.items() if values}
        print(f"container start, medians of {rounds}")
        report("lxc-start -d", ms["lxc-start"], "ms")
        report("REST, until the task's id", ms["answered"], "ms")
        report("REST, until it runs", ms["runs"], "ms")
        report("REST until it runs / lxc-start", ms["runs"] / ms["lxc-start"], "x", GOAL)


def main():
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 40
    exit_on_sigterm()
    node = CtNode()
    try:
        bench = Bench(node)
        bench.make()
        for _ in range(rounds):
            bench.round()
        bench.report(rounds)
        bench.client.renew()
        bench.client.wait(NODE, bench.client.call("DELETE", f"/nodes/{NODE}/lxc/101"))
    finally:
        block_sigterm()
        node.down()
    return 0


if __name__ == "__main__":
    isolate("--net")
    sys.exit(main())
