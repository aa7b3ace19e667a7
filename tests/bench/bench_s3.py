#!/usr/bin/python3
"""Copies a backup to MinIO with a sync job, and the same chunks with rclone. Both send eight requests at once over TLS.

usage: bench_s3.py [BUILD_FOLDER]     default: build/release; needs root

Prints one line per figure, with its goal if it has one."""
import os
import random
import shutil
import statistics
import sys
import time
from collections.abc import Callable

import support_path  # noqa: F401
from support import s3
from support.commands import run
from support.node import NodeEnv
from support.s3_cases import CHUNK, Site
from support.snapshots import write_snapshot
from measure import block_sigterm, exit_on_sigterm, report

CHUNKS, ROUNDS = 128, 5


def copy_with_rclone(site: Site, bucket: str) -> None:
    run("rclone", "copy", "--config=/dev/null", "--transfers=8", "--fast-list", "--s3-provider=Minio",
        f"--s3-endpoint=https://{s3.ADDRESS}:{s3.PORT}", f"--ca-cert={site.provider.certificate}",
        str(site.top / "stores/main/.chunks"), f":s3:{bucket}/main/.chunks",
        env={"PATH": os.environ["PATH"], "RCLONE_S3_ACCESS_KEY_ID": s3.ACCESS_KEY,
             "RCLONE_S3_SECRET_ACCESS_KEY": s3.SECRET_KEY})


def time_copy(site: Site, bucket: str, copy: Callable[[], object]) -> float:
    begin = time.monotonic()
    copy()
    seconds = time.monotonic() - begin
    assert len(site.provider.versions(bucket, "/.chunks/")) == CHUNKS
    shutil.rmtree(site.provider.folder / "data" / bucket)  # the API cannot free the space of locked objects
    return seconds


def time_tool(site: Site, tool: str, bucket: str) -> float:
    site.provider.api.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=tool == "locked")
    if tool == "rclone":
        return time_copy(site, bucket, lambda: copy_with_rclone(site, bucket))
    site.create(bucket, bucket, **({"lock_mode": "compliance", "lock_days": "1"} if tool == "locked" else {}))
    site.rest.post(site.path("main", "s3-sync"), id=bucket, remote=bucket, **{"encrypted-only": 0})
    return time_copy(site, bucket, lambda: site.env.atoll("datastore", "sync", "run", "main", bucket, timeout=600))


def measure(site: Site) -> None:
    disk = b"".join(random.Random(seed).randbytes(CHUNK) for seed in range(CHUNKS))
    write_snapshot(site.top / "stores/main", time.strftime("vm/100/%Y-%m-%dT%H:%M:%SZ", time.gmtime()), {"disk.img.fidx": disk})
    site.create("main")
    rounds = [{tool: time_tool(site, tool, f"{tool}{number}") for tool in ("plain", "rclone", "locked")}
              for number in range(ROUNDS)]
    for tool, title in (("rclone", "rclone"), ("plain", "sync job"), ("locked", "sync job with Object Lock")):
        report(f"upload of {len(disk) >> 20} MiB: {title}", statistics.median(row[tool] for row in rounds), "s")
        if tool != "rclone":
            report(f"{title} against rclone", statistics.median(row[tool] / row["rclone"] for row in rounds), "x", 1.1)


def main() -> int:
    s3.install_minio()
    s3.enter()
    exit_on_sigterm()
    env, provider = NodeEnv("s3"), s3.Minio()
    try:
        provider.start()
        measure(Site(env, provider))
    finally:
        block_sigterm()
        provider.stop()
        env.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
