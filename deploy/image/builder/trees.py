"""The supported releases of Debian, and root file systems of them in which Atoll builds and runs on any host."""
import glob
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
from typing import Any

from . import toolchain

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
CODENAMES = {12: "bookworm", 13: "trixie"}
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
# The host's settings for its mirror also apply in a tree.
APT_SETTINGS = re.compile(r"Acquire::(Check-Valid-Until|Check-Date|https?::Proxy) ", re.I)
ENVIRONMENT = [f"PATH={toolchain.PATH}", "HOME=/root", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive",
               "PYTHONDONTWRITEBYTECODE=1", "CCACHE_DIR=/ccache"]
# A testbed enters mount namespaces, which would leave a chroot. Hence pivot_root. The shell stays as process 1 and
# reaps orphans.
ENTER = """
root=$1 top=$2 build=$3 cache=$4 tools=$5
shift 5
mount --bind "$root" "$root"
eval "$tools"
cd "$root"
mkdir -p src ccache old
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs -o mode=755 tmpfs run
mkdir run/lock
mount --bind /run/lock run/lock # test nodes reserve their names there
mount --bind -o ro "$top" src
mount --bind "$build" src/build
mount --bind "$cache" ccache
pivot_root . old
umount -l /old
mount --make-rshared /
cd /src
"$@"
exit
"""


def run(*command: str, **options: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(command)[-200:]}: exit code {done.returncode}\n{done.stdout[-3000:]}{done.stderr[-2000:]}")
    return str(done.stdout)


def host_release() -> int:
    system = platform.freedesktop_os_release()
    if system["ID"] != "debian" or system.get("VERSION_ID", "") not in map(str, CODENAMES):
        raise SystemExit(f"this command needs Debian 12 or 13, not {system['PRETTY_NAME']}")
    return int(system["VERSION_ID"])


def package_lines(release: int) -> list[tuple[str, str]]:
    """The sections and packages of deploy/packages.txt that apply to a release."""
    with open(os.path.join(TOP, "deploy", "packages.txt"), encoding="utf-8") as lines:
        rows = [line.split() for line in lines if line.strip() and not line.startswith("#")]
    return [(row[0], row[1]) for row in rows if row[2:] in ([], [str(release)])]


def packages_of(release: int, *sections: str) -> list[str]:
    return sorted({name for section, name in package_lines(release) if section in sections})


def related_packages(deb: str, *fields: str) -> list[str]:
    """The packages that these fields of the package name."""
    names = set()
    for field in fields:
        for choice in run("dpkg-deb", "-f", deb, field).split(","):
            names.add(choice.split("|")[0].split("(")[0].strip())
    return sorted(names - {""})


def sources(release: int, components: str = "main") -> str:
    """Returns a sources.list for a release, on the mirrors that the host uses for its own."""
    own = CODENAMES[host_release()]
    out = run("apt-get", "indextargets", "--format", "$(ORIGIN) $(REPO_URI) $(CODENAME) $(COMPONENT)", "Created-By: Packages")
    found = {(row[1], row[2]) for row in map(str.split, out.splitlines())
             if row[0] == "Debian" and row[2] in (own, f"{own}-updates", f"{own}-security") and row[3] == "main"}
    if not found:
        raise SystemExit("apt has no Debian sources on this machine: run apt-get update")
    return "".join(f"deb {uri} {suite.replace(own, CODENAMES[release])} {components}\n" for uri, suite in sorted(found))


def bootstrap(release: int, target: str, *arguments: str, components: str = "main", has_docs: bool = False) -> None:
    """Installs a minimal Debian into a folder, in a private mount namespace."""
    settings = [f"--aptopt={line}" for line in run("apt-config", "dump").splitlines() if APT_SETTINGS.match(line)]
    if not has_docs:
        settings += ["--dpkgopt=path-exclude=/usr/share/doc/*", "--dpkgopt=path-exclude=/usr/share/locale/*"]
    run("unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=minbase", "--aptopt=Acquire::Languages none", *settings,
        "--dpkgopt=force-unsafe-io", f"--keyring={KEYRING}", *arguments, CODENAMES[release], target, "-",
        input=sources(release, components), env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})


def remove(root: str) -> None:
    """Deletes a root folder. Refuses if anything is still mounted in it."""
    if not os.path.exists(root):
        return
    with open("/proc/self/mountinfo", encoding="utf-8") as mounts:
        if f" {root}/" in mounts.read():
            raise SystemExit(f"{root}: something is mounted there")
    shutil.rmtree(root)


def copy_web_packages(build: str) -> None:
    """A new Debian lacks the host's settings for npm, so its build folder gets the packages that the host has fetched."""
    fetched = os.path.join(TOP, "build", "web-packages")
    os.makedirs(build, exist_ok=True)
    if os.path.isdir(fetched):
        run("cp", "-a", "--update", fetched, build)


class Tree:
    """A root file system in FOLDER/root. Its commands see the checkout, read-only, as /src, and FOLDER/build as /src/build.
    Each command has its own mounts and processes, which end with it."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.root = os.path.join(folder, "root")
        self.build = os.path.join(folder, "build")

    def create(self, release: int) -> None:
        remove(self.folder)
        os.makedirs(self.build)
        bootstrap(release, self.root, f"--include=iproute2,mount,{toolchain.PACKAGES}")
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        self.write("usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755)

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        with open(os.path.join(self.root, path), "w", encoding="utf-8") as out:
            out.write(text)
            os.fchmod(out.fileno(), mode)

    def command(self, script: str, online: bool = False) -> list[str]:
        """Returns a command line that runs a shell script in the tree. Unless online, it has a network of its own.
        Online it installs packages, and the trigger of procps must not change the host's kernel settings."""
        prepare = "mount --bind -o ro /proc/sys /proc/sys" if online else "ip link set lo up"
        cache = run("ccache", "--get-config", "cache_dir").strip()
        os.makedirs(cache, exist_ok=True)
        return ["setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child",
                *([] if online else ["--net"]), "env", "-i", *ENVIRONMENT, "sh", "-ec", ENTER, "sh", self.root, TOP, self.build,
                cache, toolchain.mount_script(self.root), "bash", "-e", "-o", "pipefail", "-c", f"{prepare}; {script}"]

    def run(self, script: str, online: bool = False) -> str:
        return run(*self.command(script, online), stdin=subprocess.DEVNULL)

    def install(self, *names: str) -> None:
        self.run(f"apt-get install --yes --no-install-recommends {' '.join(names)}", online=True)


class Builder(Tree):
    """The tree in build/debianN, which builds Atoll and can run a testbed. It is kept until its packages change."""
    SECTIONS = ("build", "run", "guest", "launcher", "cluster")
    # The page uses the npm packages that the host's build has fetched.
    MORE = ("brotli", "ccache", "ovmf", "swtpm", "swtpm-tools")

    def __init__(self, release: int) -> None:
        super().__init__(os.path.join(TOP, "build", f"debian{release}"))
        self.release = release
        self.build_dir = os.path.join(self.build, "release")

    def provide(self) -> None:
        """Creates the tree unless the cached one is current."""
        wanted = [sources(self.release), packages_of(self.release, *self.SECTIONS), self.MORE]
        stamp = os.path.join(self.folder, "stamp-" + hashlib.sha256(json.dumps(wanted).encode()).hexdigest())
        if os.path.exists(stamp):
            return
        self.create(self.release)
        self.run(f"tools/install-packages.sh {' '.join(self.SECTIONS)}", online=True)
        self.install(*self.MORE)
        self.run("apt-get clean")
        os.mknod(stamp)

    def compile(self) -> None:
        """Builds the programs and the web page with the preset `release`."""
        copy_web_packages(self.build)
        self.run("cmake --preset release; ninja -j $(nproc) -C build/release programs")

    def pack(self) -> dict[str, str]:
        """Builds the Debian packages and returns {name: file}."""
        self.run("cd build/release; rm -f ./*.deb; cpack -G DEB")
        return package_files(self.build_dir)


def package_files(folder: str) -> dict[str, str]:
    return {os.path.basename(path).split("_")[0]: path for path in glob.glob(os.path.join(folder, "*.deb"))}
