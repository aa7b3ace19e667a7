"""Base classes for tests on one node and on a testbed. Both have the same helpers; those of a testbed take the node first."""
import os
import subprocess
import unittest
import urllib.parse
from collections.abc import Callable
from typing import Any, ClassVar

from .node import NodeEnv
from .rest import ApiError, Rest
from .skips import require_root
from .testbed import Testbed

Row = dict[str, Any]
LIMIT_S = 120  # for a command or a task


def finish_task(rest: Rest, upid: str) -> str:
    """Waits for a task and returns its log. A failure raises TaskError."""
    rest.wait(upid, LIMIT_S)
    path = f"/nodes/{upid.split(':')[1]}/tasks/{urllib.parse.quote(upid, safe='')}/log"
    return "\n".join(line["t"] for line in rest.get(path, limit=2000))


def add_user(rest: Rest, user: str, acl: tuple[tuple[str, str], ...]) -> str:
    """Creates a user with these (path, role) entries. Returns a token that has all privileges of the user."""
    rest.post("/access/users", userid=user)
    for path, role in acl:
        rest.put("/access/acl", path=path, roles=role, users=user)
    return f"{user}!test=" + rest.post(f"/access/users/{user}/token/test", privsep=0)["value"]


def check_exit(done: subprocess.CompletedProcess[str], code: int) -> str:
    """Returns the standard output if the code is 0, and otherwise the error output."""
    if done.returncode != code:
        raise AssertionError(f"exit code {done.returncode} instead of {code}: {done.args}\n{done.stdout}{done.stderr}")
    return done.stderr if code else done.stdout


class ApiCase(unittest.TestCase):
    def refused(self, status: int, text: str, call: Callable[..., Any], /, *args: Any, **params: Any) -> ApiError:
        """The call must fail with this status, and with this text in its message or in the error of a parameter."""
        with self.assertRaises(ApiError) as caught:
            call(*args, **params)
        error = caught.exception
        self.assertEqual(error.status, status, error)
        self.assertIn(text, "\n".join([error.message, *(f"{name}: {why}" for name, why in error.errors.items())]))
        return error


class NodeCase(ApiCase):
    """Starts one node for the tests of the class."""

    OPTIONS: ClassVar[Row] = {}  # of NodeEnv
    env: ClassVar[NodeEnv]
    rest: ClassVar[Rest]  # acts as the administrator

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv(**cls.OPTIONS)
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest

    @classmethod
    def shell(cls, script: str, code: int = 0, text_in: str | None = None) -> str:
        """Runs a script in the node, up to its first error. It must end with the code; see check_exit() for the result."""
        return check_exit(cls.env.run("sh", "-ec", script, check=False, text_in=text_in, timeout=LIMIT_S), code)

    @classmethod
    def atoll(cls, *words: str, code: int = 0, text_in: str | None = None) -> str:
        """Like shell(), for the command line."""
        return check_exit(cls.env.atoll(*words, check=False, text_in=text_in, timeout=LIMIT_S), code)

    @classmethod
    def client(cls, user: str, *acl: tuple[str, str]) -> Rest:
        """Returns a client of a new user with these (path, role) entries."""
        return Rest(cls.env.node.url, cls.env.ca, add_user(cls.rest, user, acl))

    @classmethod
    def task(cls, path: str, /, **params: Any) -> str:
        """Posts to a path below the node, such as qemu/100/clone, and returns the log of the finished task."""
        return finish_task(cls.rest, cls.rest.post(cls.env.path(path), **params))

    @classmethod
    def config(cls, kind: str, vmid: int) -> Row:
        """The kind is qemu or lxc."""
        return dict(cls.rest.get(cls.env.path(kind, vmid, "config")))

    @classmethod
    def status(cls, kind: str, vmid: int) -> Row:
        return dict(cls.rest.get(cls.env.path(kind, vmid, "status", "current")))

    @classmethod
    def volumes(cls, storage: str, **filters: Any) -> list[str]:
        return sorted(row["volid"] for row in cls.rest.get(cls.env.path("storage", storage, "content"), **filters))

    @classmethod
    def back_up(cls, vmid: int, storage: str, **options: Any) -> str:
        return cls.task("vzdump", vmid=vmid, storage=storage, **options)


class TestbedCase(ApiCase):
    """Starts the nodes 1 to NODES for the tests of the class. Several nodes form a cluster."""

    NODES = 3
    testbed: ClassVar[Testbed]

    @classmethod
    def setUpClass(cls) -> None:
        require_root("namespaces, libvirt, containers")
        cls.testbed = Testbed("case" + os.urandom(3).hex())
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(cls.NODES)
        if cls.NODES > 1:
            cls.testbed.make_cluster()

    @classmethod
    def rest(cls, node: int) -> Rest:
        return cls.testbed.rest(node)

    @classmethod
    def shell(cls, node: int, script: str, code: int = 0, text_in: str | None = None) -> str:
        return check_exit(cls.testbed.exec(node, "sh", "-ec", script, check=False, text_in=text_in, timeout=LIMIT_S), code)

    @classmethod
    def atoll(cls, node: int, *words: str, code: int = 0, text_in: str | None = None) -> str:
        return check_exit(cls.testbed.atoll(node, *words, check=False, text_in=text_in, timeout=LIMIT_S), code)

    @classmethod
    def client(cls, node: int, user: str, *acl: tuple[str, str]) -> Rest:
        rest = cls.rest(node)
        rest.token = add_user(rest, user, acl)
        return rest

    @classmethod
    def task(cls, node: int, path: str, /, **params: Any) -> str:
        rest = cls.rest(node)
        return finish_task(rest, rest.post(f"/nodes/n{node}/{path}", **params))

    @classmethod
    def config(cls, node: int, kind: str, vmid: int) -> Row:
        return dict(cls.rest(node).get(f"/nodes/n{node}/{kind}/{vmid}/config"))

    @classmethod
    def status(cls, node: int, kind: str, vmid: int) -> Row:
        return dict(cls.rest(node).get(f"/nodes/n{node}/{kind}/{vmid}/status/current"))

    @classmethod
    def volumes(cls, node: int, storage: str, **filters: Any) -> list[str]:
        return sorted(row["volid"] for row in cls.rest(node).get(f"/nodes/n{node}/storage/{storage}/content", **filters))

    @classmethod
    def back_up(cls, node: int, vmid: int, storage: str, **options: Any) -> str:
        return cls.task(node, "vzdump", vmid=vmid, storage=storage, **options)
