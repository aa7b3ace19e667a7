"""A program names a method of the API by its generated symbol, so that a misspelt one does not compile."""
from collections.abc import Iterator

from . import Offence, Tree

ROUTE = r'"(?:GET|POST|PUT|DELETE)(?: |",\s*")/(?![^"]* HTTP/)'
MAY_HAVE_ROUTES = "services/backup-agent/store/"  # serves the protocol of backup clients, which the contract lacks


def check_no_route_is_a_string(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(ROUTE, ".c", ".h"):
        if name.startswith("services/") and not name.startswith(MAY_HAVE_ROUTES):
            yield name, line, "names a route in a string; use ATL_CALL() of client/client.h"
