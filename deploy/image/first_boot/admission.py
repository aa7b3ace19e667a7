"""Hands join tokens from the first node to the others.

No node knows a certificate of another yet. So both ends prove the secret of the answer file, as the pre-shared key of TLS.
The connection stays open during the join, so the nodes join one at a time."""
import contextlib
import hashlib
import select
import socket
import ssl
from collections.abc import Callable, Collection, Iterator
from typing import Any

PORT = 8005
HANDSHAKE_S, JOIN_S = 60, 900


def make_context(name: str, secret: str, is_server: bool) -> Any:
    """The only cipher needs the key, so a certificate cannot stand in for it. Python has these keys since 3.13."""
    key = hashlib.scrypt(secret.encode(), salt=f"atoll join {name}".encode(), n=1 << 14, r=8, p=1, dklen=32)
    context: Any = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.maximum_version = False, ssl.TLSVersion.TLSv1_2
    context.set_ciphers("ECDHE-PSK-CHACHA20-POLY1305")
    if is_server:
        context.set_psk_server_callback(lambda _identity: key)
    else:
        context.set_psk_client_callback(lambda _hint: ("atoll", key))
    return context


def listen(address: str) -> socket.socket:
    return socket.create_server((address, PORT), family=socket.AF_INET6 if ":" in address else socket.AF_INET)


def admit_one(listener: socket.socket, context: ssl.SSLContext, expected: Collection[str],
              make_token: Callable[[], str]) -> None:
    """Returns after one connection, or after ten seconds without one."""
    if not select.select([listener], [], [], 10)[0]:
        return
    link, (address, *_) = listener.accept()
    with link:
        if address not in expected:
            print(f"{address} is not the address of a missing node")
            return
        link.settimeout(HANDSHAKE_S)
        try:
            with context.wrap_socket(link, server_side=True) as tls:
                tls.sendall(make_token().encode() + b"\n")
                tls.settimeout(JOIN_S)
                tls.recv(1)
        except OSError as error:
            print(f"{address} was not admitted: {error}")


@contextlib.contextmanager
def borrow_token(first: str, own: str, context: ssl.SSLContext) -> Iterator[str]:
    with socket.create_connection((first, PORT), HANDSHAKE_S, (own, 0)) as link:
        link.settimeout(JOIN_S)
        try:
            tls = context.wrap_socket(link)
        except (ssl.SSLError, ConnectionResetError):
            raise ConnectionError(f"{first} has another secret, or does not expect this node") from None
        with tls, tls.makefile(encoding="ascii") as lines:
            if not (token := lines.readline(512).strip()):
                raise ConnectionError(f"{first} has sent no join token")
            yield token
