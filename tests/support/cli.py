"""Running `atoll` as the local root user, over the bus sockets in a node's run folder."""
import subprocess
from typing import Any

from .paths import BUILD, binary


class CliError(Exception):
    """`atoll` failed. The message is its error output."""


def atoll_command(run_dir: str, *args: str, build_dir: str = BUILD) -> list[str]:
    return [binary("atoll", build_dir), *args, "--run-dir", run_dir]


def set_password_args(user: str, administrator: int = 1) -> list[str]:
    """Returns the arguments that create a user, if necessary, and read the password from standard input."""
    return ["identity", "password", "set", "--userid", user, "--password", "-", "--create", "1",
            "--administrator", str(administrator)]


class Cli:
    """`atoll` for a node whose services run in the namespaces of the test."""

    def __init__(self, run_dir: str, environment: dict[str, str], timeout: float) -> None:
        self.run_dir = run_dir
        self.environment = environment
        self.timeout = timeout

    def run(self, *args: str, text_in: str | None = None) -> str:
        done = subprocess.run(atoll_command(self.run_dir, *args), capture_output=True, text=True, input=text_in,
                              timeout=self.timeout, env=self.environment, check=False)
        if done.returncode != 0:
            raise CliError(done.stderr.strip() or done.stdout.strip())
        return done.stdout.strip()

    def api(self, verb: str, path: str, params: dict[str, Any], text_in: str | None = None) -> str:
        """Calls a REST method and returns the output, without waiting for a task. A list value repeats its option."""
        args = ["--output", "json", "--no-follow", "api", verb, path]
        for name, value in params.items():
            for item in value if isinstance(value, list) else [value]:
                args += [f"--{name}", str(item)]
        return self.run(*args, text_in=text_in)

    def store_put(self, path: str, text: str) -> None:
        """Writes a file of the tree without validation."""
        self.run("store", "transact", "--operation", f"kind=put,path={path},content={text.encode().hex()}")
