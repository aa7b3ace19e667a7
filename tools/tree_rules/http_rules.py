"""There is one HTTP client, one HTTP server, and one place that creates TLS contexts."""
from collections.abc import Iterator

from . import Offence, Tree

SERVER = "common/http/server/"
# The proxy for SPICE answers one CONNECT, whose target is a ticket, and then only copies bytes.
WRITE_STATUS_LINES = (SERVER, "common/http/core/h1.c", "services/api-gateway/spice.c")


def check_one_file_uses_libcurl(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r"<curl/|libcurl\.so", ".c", ".h"):
        if name != "common/http/client.c":
            yield name, line, "uses libcurl; use http/client.h"


def check_requests_are_not_written_by_hand(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r" HTTP/1\.[01]\\r\\n", ".c", ".h"):
        if name != "common/http/core/exchange.c":
            yield name, line, "writes an HTTP request; use http/client.h, or http/core/exchange.h before an upgrade"


def check_one_http_server(tree: Tree) -> Iterator[Offence]:
    status_line = r'"HTTP/1\.[01] [^"\n]*\\r\\n'
    for name, line, _ in tree.search(rf"nghttp2_session_server_new|<microhttpd|<event2/http|{status_line}", ".c", ".h"):
        if not name.startswith(WRITE_STATUS_LINES):
            yield name, line, "serves HTTP; use http/server.h"


def check_one_file_creates_tls_contexts(tree: Tree) -> Iterator[Offence]:
    for name, line, found in tree.search(r"\bSSL_CTX_(new|set_min_proto_version|set_cipher)\w*", ".c", ".h"):
        if name != "common/tls/context.c":
            yield name, line, f"calls {found[0]}(); use tls/context.h"
