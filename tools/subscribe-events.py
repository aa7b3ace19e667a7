#!/usr/bin/python3
"""Example subscriber: prints the events of a node's ZeroMQ publisher, one message per line (docs/reference/events.md).

usage: subscribe-events.py tcp://NODE:8098 FILE      after `atoll events authorize NAME --save-cert FILE`
"""
import importlib
import sys


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    zmq = importlib.import_module("zmq")  # Debian's python3-zmq
    load_certificate = importlib.import_module("zmq.auth").load_certificate
    socket = zmq.Context().socket(zmq.SUB)
    socket.curve_serverkey = load_certificate(sys.argv[2] + "_server")[0]
    socket.curve_publickey, socket.curve_secretkey = load_certificate(sys.argv[2] + "_secret")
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
