"""Creates the storages of a new node (`node`), or creates or joins its cluster (`cluster`). Each step can be repeated."""
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from . import admission, storages

SETUP = Path("/var/lib/atoll/setup")
STATUS = Path("/run/atoll-setup-status")
RETRY_S = 10


class Failure(Exception):
    """A step has failed, and may succeed later."""


def atoll(*words: str, text: str = "") -> str:
    done = subprocess.run(["atoll", *words], input=text, capture_output=True, text=True, timeout=admission.JOIN_S, check=False)
    if done.returncode != 0:
        raise Failure((done.stderr or done.stdout).strip()[-300:])
    return done.stdout


def call(verb: str, path: str, parameters: dict[str, str] | None = None) -> Any:
    options = [f"--{name}={value}" for name, value in (parameters or {}).items()]
    return json.loads(atoll("api", verb, path, *options, "--output", "json").strip() or "null")


def list_members(must_be_online: bool = False) -> list[str]:
    """Returns nothing on a node without a cluster."""
    rows = call("get", "/cluster/status")
    if not any(row["type"] == "cluster" for row in rows):
        return []
    return [row["name"] for row in rows if row["type"] == "node" and (row.get("online") or not must_be_online)]


def add_storages(setup: dict[str, Any]) -> None:
    others = [name for name in list_members() if name != setup["node"]]
    for step in storages.plan(setup["storages"], call("get", "/storage"), setup["node"], others):
        call(*step)


def set_up_node(setup: dict[str, Any]) -> None:
    add_storages(setup)
    if setup["mailto"]:
        call("set", "/access/users/root@pam", {"email": setup["mailto"]})


def report(text: str) -> None:
    """Writes to the journal and to the console's banner."""
    if STATUS.exists() and STATUS.read_text(encoding="utf-8") == f"{text}\n":
        return
    print(text)
    STATUS.write_text(f"{text}\n", encoding="utf-8")
    subprocess.run(["systemctl", "--no-block", "restart", "atoll-banner.service"], timeout=300, check=False)


class Formation:
    def __init__(self, setup: dict[str, Any]) -> None:
        self.setup = setup
        self.addresses = {member["name"]: member["cidr"].split("/")[0] for member in setup["members"]}
        self.first = next(iter(self.addresses), "")
        # A restart does not extend the time. Within a boot, a step of the clock does not change it.
        began = SETUP / "cluster-began"
        if not began.exists():
            began.touch()
        self.end = time.monotonic() + setup["join_minutes"] * 60 - max(0, time.time() - began.stat().st_mtime)

    def make_token(self) -> str:
        return str(call("create", "/cluster/config/token"))

    def create(self) -> None:
        name = self.setup["name"]
        if not list_members():
            atoll("cluster", "create", name, "--link0", self.setup["address"])
        context = admission.make_context(name, self.setup["secret"], is_server=True)
        with admission.listen(self.setup["address"]) as listener:
            while missing := sorted(set(self.addresses) - set(list_members(must_be_online=True))):
                if time.monotonic() > self.end:
                    raise Failure(f"{', '.join(missing)} did not join")
                report(f"The cluster {name} waits for: {', '.join(missing)}")
                admission.admit_one(listener, context, [self.addresses[node] for node in missing], self.make_token)

    def join_with(self, token: str) -> None:
        """The storages change before the next node joins."""
        address = token.split("/")[0].rpartition(":")[0].strip("[]")
        atoll("cluster", "join", address, "--token", "-", "--link0", self.setup["address"], text=token)
        add_storages(self.setup)

    def attempt(self) -> None:
        if (SETUP / "node.json").exists():
            raise Failure("atoll-setup.service has not finished")
        if self.first == self.setup["node"]:
            self.create()
        elif list_members():
            add_storages(self.setup)
        elif self.setup["join_token"]:
            self.join_with(self.setup["join_token"])
        else:
            context = admission.make_context(self.setup["name"], self.setup["secret"], is_server=False)
            with admission.borrow_token(self.addresses[self.first], self.setup["address"], context) as token:
                self.join_with(token)

    def run(self) -> bool:
        cause = "the node was off"
        while time.monotonic() < self.end:
            try:
                self.attempt()
                names = [row["name"] for row in call("get", "/cluster/status") if row["type"] == "cluster"]
                report(f"This node is in the cluster {''.join(names)}.")
                return True
            except (Failure, OSError, subprocess.TimeoutExpired) as error:
                cause = getattr(error, "strerror", None) or str(error)
            report(f"This node waits for {'its cluster' if self.first in ('', self.setup['node']) else self.first}: {cause}")
            time.sleep(RETRY_S)
        report(f"The time for joining has expired: {cause}. Add nodes with 'atoll cluster token create'.")
        return False


def main(step: str) -> int:
    path = SETUP / f"{step}.json"
    setup = json.loads(path.read_text(encoding="utf-8"))
    if step == "node":
        set_up_node(setup)
    is_done = step == "node" or Formation(setup).run()
    path.unlink()
    os.sync()
    return 0 if is_done else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
