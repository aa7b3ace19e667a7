"""The REST client, which the tests share with the quickstart, and the calls that every environment makes at its start."""
import copy
import http.client
import json
import urllib.parse
from typing import Any

from rest import ApiError, TaskError
from rest import Rest as PlainRest

from .answers import check_answer

__all__ = ["ADMIN", "ApiError", "Rest", "TaskError", "create_admin_token", "gateway_answers", "sees_nodes", "try_join_token",
           "warnings_of"]

ADMIN = "admin@pve"
ADMIN_PASSWORDS: dict[str, str] = {}  # by the tokens of create_admin_token()


class Rest(PlainRest):
    """Also checks each answer against what clients read."""
    checks_answers = True  # off for older versions, and for benchmarks

    def checked(self, method: str, path: str, data: Any) -> Any:
        if self.checks_answers:
            check_answer(method, path, data)
        return data

    def call(self, method: str, path: str, params: Any = None, timeout: Any = None) -> Any:
        """No token can pass Data.Destroy on, for example with the role Administrator. The administrator logs in for that."""
        try:
            return self.checked(method, path, super().call(method, path, params, timeout))
        except ApiError as error:
            if error.status != 403 or "only a person" not in error.message or self.token not in ADMIN_PASSWORDS:
                raise
        person = copy.copy(self)
        person.token = None
        person.login(ADMIN, ADMIN_PASSWORDS[self.token])
        return person.call(method, path, params, timeout)

    def poll(self, link: http.client.HTTPSConnection, path: str) -> Any:
        return self.checked("GET", path, super().poll(link, path))


def gateway_answers(rest: Rest) -> bool:
    try:
        return rest.get("/access/domains") is not None
    except (ApiError, OSError):
        return False


def create_admin_token(rest: Rest, password: str, name: str) -> str:
    """Logs in as ADMIN and returns a new API token with all of that user's privileges."""
    rest.login(ADMIN, password)
    value = rest.post(f"/access/users/{ADMIN}/token/{name}", privsep=0)["value"]
    rest.put("/access/acl", path="/", tokens=f"{ADMIN}!{name}", roles="PVEDataDestroy")
    ADMIN_PASSWORDS[f"{ADMIN}!{name}={value}"] = password
    return f"{ADMIN}!{name}={value}"


def warnings_of(rest: Rest, method: str, path: str, /, **params: object) -> str:
    """Makes a request that must succeed. Returns the warnings of its answer, one on each line."""
    form = urllib.parse.urlencode(params, doseq=True) or None
    headers = {"Content-Type": "application/x-www-form-urlencoded"} if form else {}
    status, reason, _, body = rest.raw(method, path, form, headers)
    assert status == 200, reason
    return "\n".join(json.loads(body).get("warnings", []))


def try_join_token(rest: Rest) -> str | None:
    """Returns a new join token, or None if the node is not ready: its agent must report the gateway's fingerprint first."""
    try:
        return rest.post("/cluster/config/token")
    except (ApiError, OSError):
        return None


def sees_nodes(rest: Rest, names: list[str]) -> bool:
    """True if the node lists exactly these nodes, shows them online and can forward a request to each."""
    try:
        rows = rest.get("/nodes")
        return (len(rows) == len(names) and all(row["status"] == "online" for row in rows)
                and all(rest.get(f"/nodes/{name}/version") for name in names))
    except (ApiError, OSError):
        return False
