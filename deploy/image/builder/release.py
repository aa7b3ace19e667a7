"""Builds a release: the packages for Debian 12 and 13 in a signed repository, the installer image, and their checksums."""
import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from . import layers, trees
from .trees import TOP, run

IMAGES = Path(TOP, "build/image")


def read_version() -> str:
    return str(re.findall(r"project\(atoll VERSION (\S+)", Path(TOP, "CMakeLists.txt").read_text(encoding="utf-8"))[0])


def parse(version: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="deploy/release", description=__doc__)
    parser.add_argument("--key", required=True, help="the fingerprint or address of the secret key of gpg that signs the files")
    parser.add_argument("--repository", required=True, metavar="URL", help="where you will publish the folder apt")
    parser.add_argument("--output", type=Path, default=Path(TOP, f"build/atoll-{version}"), metavar="DIR",
                        help="a new folder for the files (default: build/atoll-VERSION)")
    options = parser.parse_args()
    if not re.fullmatch(r"https?://\S+", options.repository):
        parser.error(f"--repository: '{options.repository}' is not an http or https URL")
    if options.output.exists():
        parser.error(f"--output: {options.output} exists already")
    if not Path(TOP, "deploy/package/changelog").read_text(encoding="utf-8").startswith(f"atoll ({version}) "):
        parser.error(f"deploy/package/changelog does not begin with version {version}")
    if os.geteuid() != 0:
        parser.error("only root can build a release")
    return options


def check_key(key: str) -> None:
    found = subprocess.run(["gpg", "--batch", "--with-colons", "--list-secret-keys", "--", key], capture_output=True, text=True,
                           check=False)
    if (count := len(re.findall(r"(?m)^sec:", found.stdout))) != 1:
        sys.exit(f"deploy/release: --key: gpg has {count} secret keys for '{key}', and a release needs exactly one")


def call(*command: str | Path) -> None:
    """The command shows its own progress and errors."""
    if subprocess.run(command, cwd=TOP, check=False).returncode != 0:
        sys.exit(f"deploy/release: {command[0]} failed")


def build_packages(release: int, scratch: Path) -> dict[str, str]:
    print(f"Building the packages for Debian {release}", flush=True)
    if release == trees.host_release():
        call("cmake", "--preset", "release")
        call("ninja", "-C", "build/release", "programs")
        run("cpack", "-G", "DEB", "-B", str(scratch), cwd=f"{TOP}/build/release")
        return trees.package_files(str(scratch))
    builder = trees.Builder(release)
    builder.provide()
    builder.compile()
    return builder.pack()


def build_release(options: argparse.Namespace, version: str, scratch: Path) -> Path:
    files = scratch / "files"
    files.mkdir()
    guests = run(f"{TOP}/deploy/package/guest-images").strip()
    # The build on the host fetches the npm packages for the other one.
    releases = sorted(trees.CODENAMES, key=lambda release: release != trees.host_release())
    packages = {release: {**build_packages(release, scratch), "atoll-guest-images": guests} for release in releases}
    run("gpg", "--output", str(scratch / "key"), "--export", "--", options.key)
    call("deploy/image/build", "--repository", options.repository, "--repository-key", scratch / "key",
         "--package", packages[layers.RELEASE]["atoll"], "--package", guests)
    packages[layers.RELEASE]["atoll-system"] = str(IMAGES / f"atoll-system_{version}_amd64.deb")
    for release, debs in packages.items():
        run(f"{TOP}/deploy/package/repository", "--key", options.key, "--suite", trees.CODENAMES[release], str(files / "apt"),
            *debs.values())
    for ending in ("iso", "iso.sha256", "packages"):
        shutil.copy(IMAGES / f"atoll-{version}-amd64.{ending}", files)
    names = sorted(str(path.relative_to(files)) for path in files.rglob("*") if path.is_file())
    (files / "SHA256SUMS").write_text(run("sha256sum", *names, cwd=files), encoding="utf-8")
    run("gpg", "--local-user", options.key, "--armor", "--detach-sign", str(files / "SHA256SUMS"))
    return files


def main() -> None:
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))  # removes the temporary files
    version = read_version()
    options = parse(version)
    os.umask(0o022)
    call("tools/install-packages.sh", "build", "web", "guest", "image")
    check_key(options.key)
    output = options.output.resolve()
    output.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=output.parent) as scratch:
        build_release(options, version, Path(scratch)).rename(output)
    print(f"Wrote release {version} to {output}")


if __name__ == "__main__":
    main()
