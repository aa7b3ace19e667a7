#!/usr/bin/python3
"""Example subscriber: prints the events of a node's ZeroMQ publisher, one message per line (docs/reference/events.md).

usage: subscribe-events.py tcp://NODE:8098 KEY-FILE      KEY-FILE: the JSON that `atoll events authorize` prints
"""
import importlib
import json
import sys
from pathlib import Path


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    zmq = importlib.import_module("zmq")  # Debian's python3-zmq
    keys = json.loads(Path(sys.argv[2]).read_text(encoding="utf-8"))
    socket = zmq.Context().socket(zmq.SUB)
    socket.curve_serverkey = keys["server-key"].encode()
    socket.curve_publickey = keys["public-key"].encode()
    socket.curve_secretkey = keys["secret-key"].encode()
    socket.ipv6 = True
    socket.subscribe(b"")
    socket.connect(sys.argv[1])
    expected = None
    while True:
        topic, position, data = (frame.decode() for frame in socket.recv_multipart())
        if position != expected:  # read the state through REST now
            print("subscribed" if expected is None else "lost", flush=True)
        epoch, number = position.split(".")
        expected = f"{epoch}.{int(number) + 1}"
        if topic != "heartbeat":
            print(topic, data, flush=True)


if __name__ == "__main__":
    main()
