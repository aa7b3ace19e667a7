#!/usr/bin/python3
"""Makes the screenshots of the manual in docs/images, on a cluster of three nodes. Needs root and pngquant.

Arguments name the pictures to make; the default is all. Only the picture "ceph" needs Ceph.
"""
import contextlib
import os
import pathlib
import subprocess
import sys
import time
from functools import partial

import support_path  # noqa: F401
from support.browser import Browser
from support.deploy import guests
from support.namespaces import isolate
from support.paths import TOP
from support.rest import ADMIN
from support.skips import require_programs
from support.testbed import Testbed
from support.trial_disks import attach_trial_disk
from support.wait import wait_for_api

IMAGES = pathlib.Path(TOP, "docs", "images")
WINDOW = (1360, 850)
# id, node, name, network, tags
CONTAINERS = ((101, "n1", "web1", "front", "web"), (102, "n2", "web2", "front", "web"), (103, "n3", "proxy", "front", "web"),
              (104, "n2", "db1", "back", "database"), (105, "n3", "db2", "back", "database"))
MACHINES = ((201, "n1", "mail", "front", "office"), (202, "n2", "build", "back", "ci"), (203, "n3", "wiki", "back", "office"))
# the file, the address, and an element that shows that the data has arrived
SHOTS = (("guests", "/guests", "#content a", "wiki"), ("gallery", "/create/vm", ".tile", "Debian"),
         ("guest", "/guest/101", "#content", "10.20.0."), ("network", "/network", "#content", "db1"),
         ("ceph", "/ceph", ".pool-group", "osd.2"))


def add_guests(bed: Testbed) -> None:
    rest = bed.rest(1)
    bed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
    bed.atoll(1, "network", "create", "front", "10.20.0.0/24")
    bed.atoll(1, "network", "create", "back", "10.30.0.0/24")
    template = f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"
    for vmid, node, name, network, tags in CONTAINERS:
        rest.wait(rest.post(f"/nodes/{node}/lxc", vmid=vmid, hostname=name, tags=tags, ostemplate=template, ostype="unmanaged",
                            rootfs="local:1", cores=1, memory=128, net0=f"name=eth0,bridge={network},ip=dhcp", start=1))
    for vmid, node, name, network, tags in MACHINES:
        rest.wait(rest.post(f"/nodes/{node}/qemu", vmid=vmid, name=name, tags=tags, ostype="l26", cores=2, memory=512,
                            machine="q35", agent=1, serial0="socket", net0=f"virtio,bridge={network}", start=1,
                            virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)}"), 120)
    for vmid, node, *_ in MACHINES:
        wait_for_api(f"the agent of VM {vmid}", 180, partial(rest.get, f"/nodes/{node}/qemu/{vmid}/agent/info"))
    time.sleep(20)  # for the load of the boot to leave the figures


def add_ceph(bed: Testbed, cleanups: contextlib.ExitStack) -> None:
    for node in bed.numbers():
        attach_trial_disk(bed.node(node), "first", "6G", cleanups.callback)
    rest = bed.rest(1)
    rest.wait(rest.post("/cluster/ceph/setup"), 900)
    # The monitors share the disk of this machine, which may be fuller than Ceph likes.
    bed.atoll(1, "ceph", "config", "set", "--section", "mon", "--name", "mon_data_avail_warn", "--value", "1")


def take(page: Browser, name: str, address: str, selector: str, text: str) -> None:
    page.open(address)
    page.find(selector, text)
    page.gone(".skeleton")
    time.sleep(2)  # for the charts
    subprocess.run(["pngquant", "--force", "--strip", "--nofs", "--output", IMAGES / f"{name}.png", "128", "-"],
                   input=page.driver.get_screenshot_as_png(), check=True, timeout=60)


def main() -> None:
    with contextlib.ExitStack() as cleanups:
        bed = Testbed(f"shots{os.getpid()}")
        cleanups.callback(bed.down)
        bed.up(3)
        bed.make_cluster("demo")
        add_guests(bed)
        shots = [shot for shot in SHOTS if shot[0] in sys.argv[1:] or not sys.argv[1:]]
        if any(shot[0] == "ceph" for shot in shots):
            add_ceph(bed, cleanups)
        page = Browser(bed.node(1).url, "--hide-scrollbars")
        cleanups.callback(page.quit)
        page.log_in(ADMIN, bed.state["password"])
        page.resize(WINDOW)
        for shot in shots:
            take(page, *shot)


if __name__ == "__main__":
    require_programs("pngquant")
    isolate("--net")  # Chromium aborts its requests when a network interface of another test changes
    main()
