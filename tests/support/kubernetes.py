"""A mirror of Kubernetes: conda-forge's programs, and container images that are made from them and from Debian."""
import hashlib
import json
import re
from pathlib import Path

from . import conda, debian
from .deploy import guests
from .kubernetes_image import FOLDER, PEM, ROOT
from .oci import Files, image_config, tar_bytes
from .paths import TOP
from .publisher import Publisher, Request

OLD, NEW = "1.33.4", "1.34.3"
OCI = "application/vnd.oci.image"
# kubeadm configures newer releases of these two programs than the packages have.
ETCD = b"""#!/bin/sh
for word; do shift; case $word in --feature-gates=* | --watch-progress-*) ;; *) set -- "$@" "$word" ;; esac; done
exec /etcd "$@"
"""
COREFILE = b".:53 {\n health\n ready\n kubernetes cluster.local\n}\n"


def program(version: str, name: str) -> Path:
    return FOLDER / f"conda-{version}" / "bin" / name


def install(*versions: str) -> None:
    """The first call needs the network."""
    guests.make_images(None, None)
    debian.unpack(13, "etcd-server")
    for version in versions:
        conda.provide(program(version, "kubeadm"), f"kubernetes-server={version}", f"kubernetes-client={version}", "coredns")


def base_layer() -> Files:
    """BusyBox, the C library and iptables."""
    libraries = ROOT / "usr/lib/x86_64-linux-gnu"
    wanted = re.compile(r"lib(c|m|dl|pthread|resolv|mnl|nftnl|xtables)\.so\.\d+")
    paths = [ROOT / "usr/sbin/xtables-nft-multi", ROOT / "lib64/ld-linux-x86-64.so.2", *sorted(libraries.glob("xtables/*")),
             ROOT / PEM, *(path for path in sorted(libraries.iterdir()) if wanted.fullmatch(path.name))]
    return {**{str(path.relative_to(ROOT)): path.read_bytes() for path in paths},
            **{f"usr/sbin/iptables{ending}": "xtables-nft-multi" for ending in ("", "-save", "-restore")},
            "bin/busybox": Path(TOP, "build/guest/busybox").read_bytes(), "bin/sh": "busybox", "tmp": None}


def content_of(name: str, version: str) -> tuple[Files, list[str]]:
    """The files and the entry point of an image."""
    if name == "pause":  # before an upgrade, a job runs it with -v
        return {"www": None}, ["/bin/sh", "-c", '[ "$1" = -v ] || exec /bin/busybox sleep 1000d', "sh"]
    if name == "etcd":
        return {"etcd": Path(debian.unpack(13, "etcd-server"), "usr/bin/etcd").read_bytes(), "bin/etcd": ETCD}, []
    if name == "coredns/coredns":
        return ({"coredns": program(version, "coredns").read_bytes(), "Corefile": COREFILE},
                ["/bin/sh", "-c", "exec /coredns", "sh"])
    return {f"usr/local/bin/{name}": program(version, name).read_bytes()}, []


def publish_image(server: Publisher, name: str, tag: str, files: Files, entry: list[str]) -> None:
    """The layers are not compressed, which saves the emulated nodes minutes."""
    def add(content: bytes, kind: str) -> dict[str, object]:
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
        server.files[f"/v2/{name}/blobs/{digest}"] = content
        return {"mediaType": f"{OCI}.{kind}", "digest": digest, "size": len(content)}

    def answer(request: Request) -> None:
        request.answer(200, manifest, {"Content-Type": f"{OCI}.manifest.v1+json"})

    layers = [base_layer(), files]
    config = image_config({"Entrypoint": entry, "Env": ["PATH=/usr/local/bin:/usr/sbin:/bin", "GOGC=400"]}, "amd64", layers)
    manifest = json.dumps({"schemaVersion": 2, "config": add(config, "config.v1+json"),
                           "layers": [add(tar_bytes(layer), "layer.v1.tar") for layer in layers]}).encode()
    for reference in (tag, f"sha256:{hashlib.sha256(manifest).hexdigest()}"):
        server.files[f"/v2/{name}/manifests/{reference}"] = answer


def publish(server: Publisher, version: str) -> None:
    """Makes the server a mirror of the programs and of the registry. The image busybox:1 is for the pods of tests."""
    for name in ("kubeadm", "kubelet", "kubectl"):
        content = program(version, name).read_bytes()
        server.files[f"/v{version}/bin/linux/amd64/{name}"] = content
        server.files[f"/v{version}/bin/linux/amd64/{name}.sha256"] = hashlib.sha256(content).hexdigest().encode()
    kubeadm = str(program(version, "kubeadm"))
    for image in debian.run(kubeadm, "config", "images", "list", "--kubernetes-version", version).split():
        name, tag = image.partition("/")[2].split(":")
        publish_image(server, name, tag, *content_of(name, version))
    publish_image(server, "busybox", "1", *content_of("pause", version))
