"""Installs the storage plugins `loop`, `strict` and `group` on a node."""
import contextlib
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
        os.replace(shutil.copy(source, folder + "/.new"), os.path.join(folder, name))  # the old file may be running
    return folder


def detach_devices(folder: str) -> None:
    """Detaches the loop devices of the files in a folder. They outlive the nodes of a testbed.

    The kernel shows the path that a file has in its node, so the inode identifies it. The path finds deleted files."""
    listing = subprocess.run(["losetup", "-ln", "-O", "NAME,BACK-MAJ:MIN,BACK-INO,BACK-FILE"], capture_output=True, text=True,
                             check=True).stdout
    rows = [row for line in listing.splitlines() if len(row := line.split(None, 3)) == 4]
    inodes = list_inodes(folder) if rows else set()
    for device, number, inode, file in rows:
        if (number, inode) in inodes or file.startswith(f"{folder}/"):
            subprocess.run(["losetup", "--detach", device], check=False)


def list_inodes(folder: str) -> set[tuple[str, str]]:
    """Returns the device number and the inode of each file, as losetup prints them."""
    inodes = set()
    for base, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                about = os.lstat(os.path.join(base, name))
                inodes.add((f"{os.major(about.st_dev)}:{os.minor(about.st_dev)}", str(about.st_ino)))
    return inodes
