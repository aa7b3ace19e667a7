"""Installs the storage plugins `loop`, `strict` and `group` on a node."""
import os
import shutil
import subprocess

from .paths import TOP

EXAMPLE = os.path.join(TOP, "tools", "storage-plugin", "loop.py")
STRICT = os.path.join(TOP, "tests", "support", "strict_plugin.py")
GROUP = os.path.join(TOP, "tests", "support", "group_plugin.py")


def install_plugins(state_dir: str) -> str:
    """Returns the folder of the plugins."""
    folder = os.path.join(state_dir, "storage-worker", "plugins")
    os.makedirs(folder, exist_ok=True)
    for name, source in (("loop", EXAMPLE), ("loop.py", EXAMPLE), ("strict", STRICT), ("group", GROUP)):
        shutil.copy(source, os.path.join(folder, name))
    return folder


def detach_devices(folder: str) -> None:
    """Loop devices outlive the nodes of a testbed."""
    listing = subprocess.run(["losetup", "-ln", "-O", "NAME,BACK-FILE"], capture_output=True, text=True, check=True).stdout
    for device, file in (line.split(None, 1) for line in listing.splitlines()):
        if file.startswith(f"{folder}/"):
            subprocess.run(["losetup", "--detach", device], check=False)
