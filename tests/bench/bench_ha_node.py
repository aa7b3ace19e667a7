#!/usr/bin/python3
"""The real ha-crm and ha-lrm of one node with 50, 500 and 5,000 resources of the fake hypervisor.

usage: bench_ha_node.py BUILD-DIR     a release build; root."""
import sys
import time

import support_path  # noqa: F401
from support.node import NodeEnv
from support.paths import binary
from support.wait import wait_for_api
from measure import cpu_seconds, exit_on_sigterm, pss_mib, report

FIRST_VMID = 10000  # as in bench_guests.c
IDLE_S = 5
LRM_POLL_S = 3  # more than ATL_HA_IDLE_POLL_MS


def states(env: NodeEnv) -> list[str]:
    return [row["state"] for row in env.rest.get("/cluster/ha/status/current") if row["type"] == "service"]


def measure(env: NodeEnv, count: int) -> None:
    env.run(binary("bench_guests"), env.node.run_dir, env.name, str(count), "0")
    wait_for_api("all guests to run", 120,
                 lambda: [row["status"] for row in env.rest.get(f"/nodes/{env.name}/qemu")] == ["running"] * count, 0.5)
    time.sleep(LRM_POLL_S)  # these guests have no storage, so ha-lrm must not try to start them
    resources = "".join(f"vm: {FIRST_VMID + i}\n\n" for i in range(count))
    env.atoll("store", "transact", "--operation", f"kind=put,path=ha/resources.cfg,content={resources.encode().hex()}")
    times = []

    def all_started() -> bool:
        begin = time.perf_counter()
        found = states(env)
        times.append(time.perf_counter() - begin)
        return found == ["started"] * count

    wait_for_api("all resources to be started", 300, all_started, 0.5)
    report(f"{count} resources: longest status request while they are added", max(times) * 1000, "ms", guarded=True)
    before = {service: cpu_seconds(env.pid(service)) for service in ("ha-crm", "ha-lrm")}
    time.sleep(IDLE_S)
    for service, seconds in before.items():
        share = (cpu_seconds(env.pid(service)) - seconds) / IDLE_S * 100
        report(f"{count} resources: idle {service}, of one processor", share, "%", guarded=True)
        report(f"{count} resources: memory of {service} (PSS)", pss_mib(env.pid(service)), "MiB", guarded=True)


def main() -> int:
    exit_on_sigterm()
    for count in (50, 500, 5000):
        env = NodeEnv("benchha", extra={"compute-agent": ["--driver", "fake", "--fake-guests", str(count)]})
        try:
            measure(env, count)
        finally:
            env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
