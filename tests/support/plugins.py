"""Installs the storage plugins `loop` and `strict` on a node."""
import os
import shutil

from .paths import TOP

EXAMPLE = os.path.join(TOP, "tools", "storage-plugin", "loop.py")
STRICT = os.path.join(TOP, "tests", "support", "strict_plugin.py")


def install_plugins(state_dir: str) -> str:
    """Returns the folder of the plugins."""
    folder = os.path.join(state_dir, "storage-worker", "plugins")
    os.makedirs(folder, exist_ok=True)
    for name, source in (("loop", EXAMPLE), ("loop.py", EXAMPLE), ("strict", STRICT)):
        shutil.copy(source, os.path.join(folder, name))
    return folder
