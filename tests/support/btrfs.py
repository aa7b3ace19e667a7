"""A btrfs file system in a file."""
import contextlib
import os
import subprocess


def mount_btrfs(folder: str, clean_up: contextlib.ExitStack, has_quotas: bool) -> None:
    """Mounts it before a node starts, so that the node's mount namespace has it."""
    os.makedirs(folder)
    with open(f"{folder}.img", "wb") as image:
        image.truncate(2 << 30)
    subprocess.run(["mkfs.btrfs", "-q", image.name], check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", image.name, folder], check=True)
    clean_up.callback(subprocess.run, ["umount", "--lazy", folder], check=True)
    os.unlink(image.name)
    if has_quotas:
        subprocess.run(["btrfs", "quota", "enable", folder], check=True)
