"""Builds the installer image: Debian 13 with Atoll, for a disc, a stick or the network. Run it as root on Debian 12 or 13."""
import argparse
import fcntl
import os
import re
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from installer.core import medium

from . import iso, layers, pool, trees
from .layers import SOURCE
from .trees import TOP, run

NO_CACHES = shutil.ignore_patterns("__pycache__")
SOURCES = "Types: deb\nURIs: {}\nSuites: {}\nComponents: {}\nSigned-By: {}\n"


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="deploy/image/build", description=__doc__)
    parser.add_argument("--output", type=Path, default=Path(TOP, "build/image"), metavar="DIR",
                        help="the folder for the image, its checksum and its packages (default: build/image)")
    parser.add_argument("--package", type=Path, action="append", metavar="DEB",
                        help="use these packages for Debian 13, and do not compile Atoll; repeat it for each file")
    parser.add_argument("--repository", metavar="URL", help="the repository from which the nodes get updates of Atoll")
    parser.add_argument("--repository-key", type=Path, metavar="FILE", help="the public key of that repository")
    parser.add_argument("--level", type=int, choices=range(1, 23), default=6, metavar="1-22",
                        help="the level of zstd; a higher one takes longer and saves space (default: 6)")
    parser.add_argument("--reuse", action="store_true",
                        help="keep the Debian of the last build if the packages are the same, without its newer updates")
    options = parser.parse_args()
    if bool(options.repository) != bool(options.repository_key):
        parser.error("give both --repository and --repository-key")
    if options.repository and not re.fullmatch(r"https?://\S+", options.repository):
        parser.error(f"--repository: '{options.repository}' is not an http or https URL")
    for path in [*(options.package or []), options.repository_key]:
        if path and not path.is_file():
            parser.error(f"{path}: no such file")
    if os.geteuid() != 0:
        parser.error("only root can build the image")
    return options


def compile_packages() -> list[Path]:
    print(f"Building Atoll for Debian {layers.RELEASE}", flush=True)
    run(sys.executable, f"{TOP}/services/web/build.py", f"--build-dir={TOP}/build",
        f"--packages={TOP}/build/web-packages", "fetch")
    builder = trees.Builder(layers.RELEASE)
    builder.provide()
    builder.compile()
    return [Path(builder.pack()["atoll"]), Path(run(f"{TOP}/deploy/package/guest-images").strip())]


def find_version(debs: list[Path]) -> str:
    versions = dict(run("dpkg-deb", "--show", str(deb)).split() for deb in debs)
    if "atoll" not in versions:
        raise SystemExit("--package: none of the files is the package atoll")
    return str(versions["atoll"])


def copy_sources(source: Path, target: Path) -> None:
    """The modes do not depend on the umask of the checkout."""
    shutil.copytree(source, target, ignore=NO_CACHES, dirs_exist_ok=True)
    run("chmod", "-R", "u=rwX,go=rX", str(target))


def pack_system(root: Path, version: str, output: Path) -> Path:
    """Builds atoll-system, the package with the programs that only a node from the image needs."""
    copy_sources(SOURCE / "system", root)
    copy_sources(SOURCE / "first_boot", root / "usr/lib/atoll-system/first_boot")
    run("install", "-D", "-m", "644", "-t", str(root / "usr/share/doc/atoll-system"), f"{TOP}/deploy/package/copyright")
    for hook in ("etc/kernel/postrm.d", "etc/initramfs/post-update.d"):
        shutil.copytree(root / "etc/kernel/postinst.d", root / hook)
    with (root / "DEBIAN/control").open("a", encoding="utf-8") as control:
        control.write(f"Version: {version}\n")
    deb = output / f"atoll-system_{version}_amd64.deb"
    run("dpkg-deb", "--root-owner-group", "-Zgzip", "--build", str(root), str(deb))
    return deb


def write_apt_settings(folder: Path, options: argparse.Namespace) -> None:
    suite, lists = trees.CODENAMES[layers.RELEASE], folder / "sources.list.d"
    lists.mkdir(parents=True)
    (lists / "debian.sources").write_text("\n".join(
        SOURCES.format(f"http://deb.debian.org/{path}", suites, layers.COMPONENTS, trees.KEYRING)
        for path, suites in (("debian", f"{suite} {suite}-updates"), ("debian-security", f"{suite}-security"))), "utf-8")
    if not options.repository:
        return
    (folder / "keyrings").mkdir()
    with tempfile.TemporaryDirectory() as home:  # the export drops a secret key
        run("gpg", "--homedir", home, "--batch", "--no-autostart", "--import", str(options.repository_key.resolve()))
        run("gpg", "--homedir", home, "--no-autostart", "--output", str(folder / "keyrings/atoll.gpg"), "--export")
    entry = SOURCES.format(options.repository, suite, "main", "/etc/apt/keyrings/atoll.gpg")
    (lists / "atoll.sources").write_text(entry, encoding="utf-8")


def pack_installer(root: Path, output: Path) -> None:
    copy_sources(SOURCE / "live", root)
    copy_sources(SOURCE / "installer", root / "usr/lib/atoll-installer/installer")
    run("mksquashfs", str(root), str(output), "-all-root", "-quiet", "-no-progress", "-comp", "zstd")


def build(options: argparse.Namespace, output: Path, scratch: Path) -> Path:
    content = scratch / "iso"
    write_apt_settings(content / medium.APT, options)
    debs = options.package or [Path(shutil.copy(deb, output)) for deb in compile_packages()]
    version = find_version(debs)
    debian = layers.build(output, debs, options.level, options.reuse)
    shutil.copytree(debian, content, copy_function=os.link, dirs_exist_ok=True)
    shutil.copy(pack_system(scratch / "system", version, output), content / medium.SYSTEM_PACKAGE)
    pool.write(content, [*debs, content / medium.SYSTEM_PACKAGE], version, trees.CODENAMES[layers.RELEASE])
    shutil.copy(scratch / "system/usr/sbin/atoll-update-from-image", content / medium.UPDATER)
    pack_installer(scratch / "installer", content / medium.LAYERS["installer"])
    shutil.copy(SOURCE / "builder/grub.cfg", content / "boot/grub")
    (content / ".disk").mkdir()
    (content / ".disk/info").write_text(f"Atoll {version}\n", encoding="utf-8")  # signed GRUB finds the image by this file
    iso.write_settings(content, medium.Settings(version))
    image = output / f"atoll-{version}-amd64.iso"
    packages = [*(content / "packages.txt").read_text(encoding="utf-8").splitlines(True), f"atoll-system\t{version}\n"]
    (content / "packages.txt").unlink()
    for path in (content / "packages.txt", image.with_suffix(".packages")):
        path.write_text("".join(sorted(packages)), encoding="utf-8")
    iso.write(content, image)
    return image


def main() -> None:
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))  # removes the temporary files
    options = parse()
    os.umask(0o022)
    output = options.output.resolve()
    output.mkdir(parents=True, exist_ok=True)
    with (output / ".lock").open("w", encoding="ascii") as lock, tempfile.TemporaryDirectory(dir=output) as scratch:
        fcntl.flock(lock, fcntl.LOCK_EX)
        image = build(options, output, Path(scratch))
    print(f"Wrote {image} ({image.stat().st_size >> 20} MiB)")


if __name__ == "__main__":
    main()
