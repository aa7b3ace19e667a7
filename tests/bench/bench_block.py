#!/usr/bin/python3
"""QEMU's block layer with each kind of asynchronous I/O, against the kind that Atoll chooses.

usage: bench_block.py BUILD-DIR     needs root for a loop device

`qemu-img bench` runs without a guest, so it needs no KVM. It bypasses the page cache, as `cache=none` does. Each figure is
the median of rounds in which the kinds take turns. A new image is empty, so its writes allocate; the others are full."""
import re
import tempfile
from pathlib import Path
from statistics import median

import support_path  # noqa: F401
from support.commands import run
from measure import exit_on_sigterm, report

KINDS = ("threads", "native", "io_uring")
ROUNDS, IMAGE_BYTES = 5, 1 << 30
LOADS = {"4 KiB, read, one at a time": ["-s", "4K", "-S", "64K", "-d", "1", "-c", "4000"],
         "4 KiB, read, 32 at a time": ["-s", "4K", "-S", "64K", "-d", "32", "-c", "16000"],
         "4 KiB, write, 32 at a time": ["-s", "4K", "-S", "64K", "-d", "32", "-c", "4000", "-w"],
         "1 MiB, write, 4 at a time": ["-s", "1M", "-d", "4", "-c", "256", "-w"]}


def create(path: Path, image_format: str, preallocation: str) -> str:
    run("qemu-img", "create", "-f", image_format, "-o", f"preallocation={preallocation}", str(path), str(IMAGE_BYTES))
    return str(path)


def seconds(path: str, image_format: str, kind: str, load: list[str]) -> float:
    output = run("qemu-img", "bench", "-f", image_format, "-t", "none", "-i", kind, "--pattern=165", *load, path)
    return float(re.findall(r"completed in ([\d.]+) seconds", output)[0])


def compare(name: str, path: str, image_format: str, own: str, is_new: bool = False) -> None:
    for title, load in LOADS.items():
        if is_new and "-w" not in load:
            continue
        times: dict[str, list[float]] = {kind: [] for kind in KINDS}
        for kind in KINDS * ROUNDS:
            if is_new:
                create(Path(path), image_format, "metadata" if image_format == "qcow2" else "off")
            times[kind].append(seconds(path, image_format, kind, load))
        report(f"{name}, {title}: {own}", median(times[own]) * 1000, "ms")
        for kind in KINDS:
            if kind != own:
                report(f"{name}, {title}: against {kind}", median(times[own]) / median(times[kind]), "x")


def main() -> None:
    exit_on_sigterm()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        compare("new qcow2", f"{folder}/new.qcow2", "qcow2", "threads", is_new=True)
        compare("qcow2", create(Path(folder, "full.qcow2"), "qcow2", "full"), "qcow2", "threads")
        raw = create(Path(folder, "full.raw"), "raw", "full")
        compare("raw", raw, "raw", "threads")
        device = run("losetup", "--find", "--show", "--direct-io=on", raw).strip()
        try:
            compare("device", device, "raw", "io_uring")
        finally:
            run("losetup", "--detach", device)


if __name__ == "__main__":
    main()
