"""Tasks, commands and write load for the guests of a testbed."""
import os
from typing import Any

from support.rest import Rest, TaskError
from support.testbed import Testbed
from support.wait import wait_for_api

LIMIT_S = 120


def task_log(rest: Rest, node: int, upid: str) -> str:
    return "\n".join(line["t"] for line in rest.get(f"/nodes/n{node}/tasks/{upid}/log", limit=2000))


def run_task(rest: Rest, node: int, path: str, /, **params: Any) -> str:
    """Posts to a path of the node, waits for the task and returns its log. A failure shows the log."""
    upid = rest.post(f"/nodes/n{node}/{path}", **params)
    try:
        rest.wait(upid, LIMIT_S)
    except TaskError as error:
        raise AssertionError(task_log(rest, node, upid)) from error
    return task_log(rest, node, upid)


class Guest:
    """A guest that may move between nodes. Its load repeats `writes`, in which $n counts the rounds."""
    kind = ""

    def __init__(self, testbed: Testbed, vmid: int, writes: str) -> None:
        self.testbed, self.vmid, self.writes = testbed, vmid, writes

    def run(self, node: int, script: str) -> str:
        raise NotImplementedError

    def task(self, node: int, path: str, /, **params: Any) -> str:
        rest = self.testbed.rest(node)
        wait_for_api("the guest on its node", LIMIT_S, lambda: rest.get(f"/nodes/n{node}/{self.kind}/{self.vmid}/config"))
        return run_task(rest, node, f"{self.kind}/{self.vmid}/{path}", **params)

    # A script may run twice, because a request that times out is repeated. So these two are idempotent.

    def start_load(self, node: int) -> None:
        loop = f"n=0; while [ ! -e /dev/stop ]; do n=$((n+1)); {self.writes}; touch /dev/load/began; done; sync"
        self.run(node, f"rm -f /dev/stop; if mkdir /dev/load; then ({loop}; rm -r /dev/load) </dev/null >/dev/null 2>&1 & fi; "
                       "while [ ! -e /dev/load/began ]; do sleep 0.1; done")

    def stop_load(self, node: int) -> None:
        self.run(node, "touch /dev/stop; while [ -e /dev/load ]; do sleep 0.1; done")


class Vm(Guest):
    kind = "qemu"

    def run(self, node: int, script: str) -> str:
        rest, agent = self.testbed.rest(node), f"/nodes/n{node}/qemu/{self.vmid}/agent"
        pid = wait_for_api("the guest agent", 3 * LIMIT_S, lambda: rest.post(f"{agent}/exec", command=["sh", "-c", script]),
                           0.3)["pid"]

        def ended() -> dict[str, Any] | None:
            state = rest.get(f"{agent}/exec-status", pid=pid)
            return state if state["exited"] else None
        state = wait_for_api(f"the end of '{script}'", LIMIT_S, ended, 0.1)
        assert state["exitcode"] == 0, state
        return state.get("out-data", "")


class Container(Guest):
    kind = "lxc"

    def run(self, node: int, script: str) -> str:
        folder = os.path.join(self.testbed.node(node).run_dir, "lxc")
        return self.testbed.exec(node, "lxc-attach", "-P", folder, "-n", str(self.vmid), "--", "/bin/sh", "-c", script).stdout
