"""HTTP requests. A fingerprint replaces the check against the authorities."""
import functools
import hashlib
import http.client
import json
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from .core.answers import Endpoint
from .core.machine import Refusal

TIMEOUT_S = 60


def fingerprint_of(certificate: bytes) -> str:
    return hashlib.sha256(certificate).digest().hex(":").upper()


class PinnedConnection(http.client.HTTPSConnection):
    def __init__(self, fingerprint: str, host: str, **options: Any) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        super().__init__(host, context=context, **options)
        self.fingerprint = fingerprint

    def connect(self) -> None:
        super().connect()
        if (found := fingerprint_of(self.sock.getpeercert(True) or b"")) != self.fingerprint:
            raise Refusal(f"the certificate of {self.host} has the fingerprint {found}, not {self.fingerprint}")


class PinnedHandler(urllib.request.HTTPSHandler):
    def __init__(self, fingerprint: str) -> None:
        super().__init__()
        self.connect: Any = functools.partial(PinnedConnection, fingerprint)

    def https_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(self.connect, req)


class RedirectHandler(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, req: urllib.request.Request, *rest: Any, **named: Any) -> urllib.request.Request | None:
        """Follows no redirection that leaves TLS."""
        new = super().redirect_request(req, *rest, **named)
        return new if new and new.type in ("https", req.type) else None


class StatusError(Refusal):
    def __init__(self, host: str | None, status: int) -> None:
        super().__init__(f"{host} has answered with the HTTP status {status}")
        self.status = status


def read_body(response: http.client.HTTPResponse, max_bytes: int) -> bytes:
    body, end = bytearray(), time.monotonic() + 5 * TIMEOUT_S
    while block := response.read1(1 << 16):
        body += block
        if len(body) > max_bytes or time.monotonic() > end:
            raise Refusal(f"the server's answer is larger than {max_bytes >> 10} KiB, or takes too long")
    if response.length:
        raise ConnectionError("the answer was cut off")
    return bytes(body)


def request(endpoint: Endpoint, content: Any = None, *, headers: Mapping[str, str] | None = None, max_bytes: int = 1 << 20,
            retry_s: float = 90) -> bytes:
    """Posts the content as JSON, or else gets the URL. It retries a failed connection, because a switch may still block a
    new link. Errors name only the host, because the URL may hold a secret."""
    message = urllib.request.Request(endpoint.url, None if content is None else json.dumps(content).encode())
    for name, value in {"Content-Type": "application/json", **(headers or {})}.items():
        message.add_unredirected_header(name, value)
    tls = PinnedHandler(endpoint.fingerprint) if endpoint.fingerprint else urllib.request.HTTPSHandler()
    opener = urllib.request.build_opener(RedirectHandler, tls)
    host, end = urlsplit(endpoint.url).hostname, time.monotonic() + retry_s
    while True:
        try:
            with opener.open(message, timeout=TIMEOUT_S) as response:
                return read_body(response, max_bytes)
        except urllib.error.HTTPError as error:
            raise StatusError(host, error.code) from None
        except (OSError, http.client.HTTPException) as error:
            cause = error.reason if isinstance(error, urllib.error.URLError) else error
            if time.monotonic() >= end or isinstance(cause, ssl.SSLCertVerificationError):
                raise Refusal(f"the request to {host} has failed: {cause}") from None
        time.sleep(3)
