#!/usr/bin/python3
"""empty_share.py FOLDER PID_FILE: mounts an empty FUSE file system and serves it in the background. SIGSTOP makes it hang
like a share whose server is gone."""
import ctypes
import errno
import os
import struct
import sys

LOOKUP, FORGET, GETATTR, STATFS, INIT = 1, 2, 3, 17, 26
OPENDIR, READDIR, RELEASEDIR, INTERRUPT, BATCH_FORGET = 27, 28, 29, 36, 42
BLOCKS = 1000
ANSWERS = {
    INIT: struct.pack("=4I2HI", 7, 22, 0, 0, 0, 0, 4096),
    GETATTR: struct.pack("=Q2I6Q10I", 0, 0, 0, 1, *[0] * 8, 0o40755, 2, *[0] * 5),
    STATFS: struct.pack("=5Q10I", BLOCKS, BLOCKS, BLOCKS, 0, 0, 4096, 255, 4096, *[0] * 7),
    OPENDIR: bytes(16), READDIR: b"", RELEASEDIR: b"",
}


def serve(device: int) -> None:
    while True:
        _, opcode, unique = struct.unpack_from("=2IQ", os.read(device, 1 << 17))
        if opcode in (FORGET, INTERRUPT, BATCH_FORGET):
            continue
        body = ANSWERS.get(opcode, b"")
        error = 0 if opcode in ANSWERS else errno.ENOENT if opcode == LOOKUP else errno.ENOSYS
        os.write(device, struct.pack("=IiQ", 16 + len(body), -error, unique) + body)


def main(folder: str, pid_file: str) -> None:
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    if ctypes.CDLL(None, use_errno=True).mount(b"share", folder.encode(), b"fuse", 0, options.encode()) != 0:
        sys.exit(f"cannot mount {folder}: {os.strerror(ctypes.get_errno())}")
    if pid := os.fork():
        with open(pid_file, "w", encoding="ascii") as file:
            file.write(str(pid))
        return
    os.setsid()
    os.closerange(0, 3)
    serve(device)


if __name__ == "__main__":
    main(*sys.argv[1:])
