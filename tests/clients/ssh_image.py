"""Makes a copy of the tests' disk image that has an SSH server and scp, as Packer needs them."""
import os
import pathlib
import re
import subprocess

from support.deploy import guests

ROOT_OFFSET = 51200 * 512  # the second partition of deploy/guest-image/build.sh
PROGRAMS = {"/usr/sbin/dropbear": "/sbin/dropbear", "/usr/bin/scp": "/bin/scp"}
SERVER = "::respawn:/sbin/dropbear -F -R -s\n"


def output_of(*command: str, text_in: str = "") -> str:
    return subprocess.run(command, input=text_in, capture_output=True, text=True, check=True, timeout=120).stdout


def make_ssh_image(path: str) -> None:
    """Writes a raw image."""
    output_of("qemu-img", "convert", "-O", "raw", guests.DISK, path)
    root = f"{path}?offset={ROOT_OFFSET}"
    inittab = pathlib.Path(path + ".inittab")
    inittab.write_text(output_of("debugfs", "-R", "cat /etc/inittab", root) + SERVER, "utf-8")
    files = {**PROGRAMS, str(inittab): "/etc/inittab"}
    for library in re.findall(r"=> (/\S+)", output_of("ldd", *PROGRAMS)):
        files[library] = "/lib/x86_64-linux-gnu/" + os.path.basename(library)
    steps = [f"rm {target}\nwrite {source} {target}\n" for source, target in files.items()]
    output_of("debugfs", "-w", "-f", "-", root, text_in="mkdir /etc/dropbear\n" + "".join(steps))
