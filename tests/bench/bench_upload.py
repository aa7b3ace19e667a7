#!/usr/bin/python3
"""An upload to a storage, against the raw work: receiving the same bytes over TLS, writing them and syncing the file.

usage: bench_upload.py BUILD-DIR [MIB]     needs root; uses private namespaces and folders

Random bytes stand for a compressed image. Carriage returns are the worst content, because each could begin a boundary."""
import os
import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

import support_path  # noqa: F401
from measure import MIB, exit_on_sigterm, report
from support.commands import run
from support.node import NodeEnv

ROUNDS = 5


def receive(listener: ssl.SSLSocket, path: str) -> None:
    """Serves one PUT."""
    with listener.accept()[0] as link, link.makefile("rb") as request, open(path, "wb") as out:
        head = b"".join(iter(request.readline, b"\r\n")).lower()
        left = int(head.split(b"content-length:")[1].split()[0])
        while left > 0 and (block := request.read(min(left, MIB))):
            left -= out.write(block)
        out.flush()
        os.fsync(out.fileno())
        link.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")


def time_curl(*arguments: str) -> float:
    begin = time.monotonic()
    run("curl", "-sSf", "--http1.1", "-H", "Expect:", *arguments, timeout=600)
    return (time.monotonic() - begin) * 1000


def time_raw(folder: str, image: str) -> float:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{folder}/peer.pem", f"{folder}/peer.key")
    listener = context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True)
    with listener, ThreadPoolExecutor() as pool:
        listener.settimeout(60)
        receiver = pool.submit(receive, listener, f"{folder}/copy")
        elapsed = time_curl("--cacert", f"{folder}/peer.pem", "-T", image, f"https://127.0.0.1:{listener.getsockname()[1]}/")
        receiver.result()
    os.unlink(f"{folder}/copy")
    return elapsed


def time_upload(env: NodeEnv, image: str) -> float:
    elapsed = time_curl("--cacert", env.ca, "-H", f"Authorization: PVEAPIToken={env.token}", "-F", "content=iso",
                        "-F", f"filename=@{image}", f"{env.node.url}/api2/json{env.path('storage/local/upload')}")
    for task in env.rest.get(env.path("tasks"), source="active"):
        env.rest.wait(task["upid"])
    return elapsed


def main() -> int:
    exit_on_sigterm()
    size = (int(sys.argv[2]) if sys.argv[2:] else 512) * MIB
    env = NodeEnv()
    try:
        env.rest.post("/storage", storage="local", type="dir", path=f"{env.folder}/local", content="iso")
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=peer", "-addext",
            "subjectAltName=IP:127.0.0.1", "-keyout", f"{env.folder}/peer.key", "-out", f"{env.folder}/peer.pem")
        image = f"{env.folder}/image.iso"
        for title, data in (("random bytes", os.urandom(size)), ("carriage returns", b"\r" * size)):
            Path(image).write_bytes(data)
            pairs = [(time_upload(env, image), time_raw(env.folder, image)) for _ in range(ROUNDS)]
            ours, raw = (median(times) for times in zip(*pairs))
            report(f"upload of {title}: Atoll", ours, "ms")
            report(f"upload of {title}: TLS, write and sync", raw, "ms")
            report(f"upload of {title}: ratio", ours / raw, "x", 1.5)
    finally:
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
