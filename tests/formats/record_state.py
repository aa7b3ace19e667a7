#!/usr/bin/python3
"""Records the stored state of a format in states/FORMAT, with the programs of a commit that wrote this format.

    tests/formats/record_state.py FORMAT COMMIT

It builds the commit, and starts a node with the test helpers of that commit. All passwords and keys are made up."""
import contextlib
import importlib
import json
import os
import pathlib
import sqlite3
import sys
import time
from collections.abc import Callable
from typing import Any

NODE, PASSWORD, TEMPLATE = "stored", "a password of tests", 900
FIRST_WITH_BACKUPS, FIRST_WITH_NETWORKS, FIRST_WITH_FLEETS = 2, 3, 4
LIMIT_S = 300


def start_node(source: str) -> Any:
    """Starts a node whose name does not depend on the other nodes of this machine."""
    sys.path[:1] = [f"{source}/tests", f"{source}/tests/component"]
    is_first = os.path.exists(f"{source}/tests/component/node_env.py")
    base: Any = importlib.import_module("node_env").Env if is_first else importlib.import_module("support.node").NodeEnv

    class Named(base):
        def start(self) -> None:
            self.name = self.node.name = NODE
            super().start()
    return Named()


def repeat(call: Callable[[], Any]) -> Any:
    """Returns the first true result."""
    end = time.monotonic() + LIMIT_S
    while not (result := call()):
        assert time.monotonic() < end, "no result in time"
        time.sleep(1)
    return result


def log_in(env: Any, user: str) -> Any:
    rest = type(env.rest)(env.node.url, env.ca)
    rest.login(user, PASSWORD)
    return rest


def add_accounts_and_guests(env: Any) -> str:
    """Returns the token of ann@pve."""
    rest = env.rest
    (env.set_up_storage if hasattr(env, "set_up_storage") else env.storage)()  # format 1 has the second name
    env.set_password("admin@pve", PASSWORD)
    rest.post("/access/users", userid="ann@pve", password=PASSWORD, email="ann@example.org")
    rest.post("/pools", poolid="shop", comment="a tenant")
    rest.put("/access/acl", path="/pool/shop", users="ann@pve", roles="PVEVMUser")
    rest.wait(rest.post(env.path("qemu"), vmid=100, name="vm100", memory=64, scsi0="local:1,format=qcow2", pool="shop",
                        net0="virtio,bridge=vmbr0", description="notes: two\nlines"))
    env.make_ct(101, start=False)
    return "ann@pve!ci=" + str(rest.post("/access/users/ann@pve/token/ci", privsep=0)["value"])


def add_group_snapshots_and_job(env: Any) -> None:
    env.rest.post("/access/groups", groupid="staff")
    env.rest.put("/access/users/ann@pve", groups="staff")
    for kind, vmid in (("qemu", 100), ("lxc", 101)):
        env.rest.wait(env.rest.post(env.path(kind, vmid, "snapshot"), snapname="first"))
    env.rest.post("/cluster/backup", id="nightly", schedule="2200-01-01", all=1, storage="local")


def add_networks_and_realm(env: Any) -> None:
    rest = env.rest
    for zone, network in (("red", "10.20.0"), ("blue", "10.30.0")):
        rest.post("/cluster/sdn/zones", zone=zone, type="simple")
        rest.post("/cluster/sdn/vnets", vnet=f"{zone}1", zone=zone)
        rest.post(f"/cluster/sdn/vnets/{zone}1/subnets", type="subnet", subnet=f"{network}.0/24", gateway=f"{network}.1")
    rest.wait(rest.put("/cluster/sdn"))
    rest.put(env.path("qemu/100/firewall/options"), enable=1)
    rest.post(env.path("qemu/100/firewall/rules"), type="in", action="ACCEPT", proto="tcp", dport=22, enable=1)
    rest.post("/access/domains", realm="corp", type="ldap", server1="127.0.0.1", base_dn="dc=example,dc=org", user_attr="uid")


def add_fleets(env: Any) -> None:
    rest, source = env.rest, {"from": TEMPLATE}
    env.make_ct(TEMPLATE, start=False)
    rest.post(env.path("lxc", TEMPLATE, "template"))
    rest.wait(rest.post("/cluster/fleets", fleet="web", count=1, **source), LIMIT_S)
    rest.wait(rest.post("/cluster/desktops", fleet="office", group="staff", mode="personal", spares=0, **source), LIMIT_S)
    ann = log_in(env, "ann@pve")
    repeat(lambda: ann.post("/cluster/desktops/office/connect")["status"] == "running")


def add_plan(env: Any) -> None:
    """The node is its own site."""
    rest = env.rest
    fingerprint = repeat(lambda: rest.get("/nodes")[0].get("ssl_fingerprint"))
    rest.post("/sites", site="far", addresses="127.0.0.1", token=env.token, fingerprints=fingerprint)
    repeat(lambda: rest.get("/sites/far")["status"] == "online")
    env.atoll("datastore", "create", "vault", "/srv/vault", "--storage", "vault")
    rest.wait(rest.post(env.path("vzdump"), pool="shop", storage="vault"), LIMIT_S)
    rest.post("/cluster/recovery", plan="shop", site="far", storage="vault", pool="shop", **{"id-offset": 1000})
    rest.wait(rest.post("/cluster/recovery/shop/check"), LIMIT_S)


def quote(value: Any) -> str:
    """Returns an SQL literal. Text stays readable."""
    if not isinstance(value, bytes):
        return "'" + value.replace("'", "''") + "'" if isinstance(value, str) else str(value)
    is_text = value.isascii() and all(line.replace("\t", "").isprintable() for line in value.decode().split("\n"))
    return f"CAST({quote(value.decode())} AS BLOB)" if is_text else f"x'{value.hex()}'"


def dump_tree(path: str) -> str:
    """Leaves out the ids of past requests, because they expire."""
    with contextlib.closing(sqlite3.connect(path)) as tree:
        lines = [f"{sql};" for sql, in tree.execute("SELECT sql FROM sqlite_master WHERE type = 'table'")]
        for table in ("revision", "tree"):
            lines += [f"INSERT INTO {table} VALUES({', '.join(map(quote, row))});"
                      for row in tree.execute(f"SELECT * FROM {table} ORDER BY 1")]
    return "\n".join(lines) + "\n"


def record(number: int, commit: str, source: str) -> None:
    env = start_node(source)
    token = add_accounts_and_guests(env)
    for first, add in ((FIRST_WITH_BACKUPS, add_group_snapshots_and_job), (FIRST_WITH_NETWORKS, add_networks_and_realm),
                       (FIRST_WITH_FLEETS, add_fleets), (FIRST_WITH_FLEETS, add_plan)):
        if number >= first:
            add(env)
    facts = {"commit": commit, "node": NODE, "password": PASSWORD, "token": token}
    for user in ("admin", "ann"):
        rows = log_in(env, f"{user}@pve").get("/cluster/resources", type="vm")
        facts[f"guests of {user}"] = sorted(row["vmid"] for row in rows)
    env.node.down()

    folder = pathlib.Path(__file__).with_name("states") / str(number)
    folder.mkdir(exist_ok=True)
    dump = dump_tree(os.path.join(env.node.state_dir, "config-store", "tree.db"))
    (folder / "tree.sql").write_text(dump.replace(env.node.state_dir, "/var/lib/atoll"))
    (folder / "facts.json").write_text(json.dumps(facts, indent=1) + "\n")
    env.stop()


def main() -> None:
    """Restarts itself after the build, because the helpers of both commits have the same names."""
    if len(sys.argv) != 3 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    if "ATL_RECORDED_SOURCE" in os.environ:
        record(int(sys.argv[1]), sys.argv[2], os.environ["ATL_RECORDED_SOURCE"])
        return
    importlib.import_module("support_path")
    build = pathlib.Path(importlib.import_module("support.released").build_released(sys.argv[2]))
    os.execve(sys.executable, [sys.executable, *sys.argv],
              {**os.environ, "ATL_BUILD_DIR": str(build), "ATL_RECORDED_SOURCE": str(build.parents[1])})


if __name__ == "__main__":
    main()
