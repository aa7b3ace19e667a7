"""Builds small OCI and Docker image archives."""
import gzip
import hashlib
import io
import json
import tarfile
from typing import Any

Files = dict[str, bytes | str | None]


def tar_bytes(files: Files) -> bytes:
    """Packs files (bytes), symbolic links (str) and folders (None)."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.mode = 0o755
            if isinstance(content, bytes):
                entry.size = len(content)
            else:
                entry.type, entry.linkname = (tarfile.SYMTYPE, content) if content else (tarfile.DIRTYPE, "")
            archive.addfile(entry, io.BytesIO(content) if isinstance(content, bytes) else None)
    return out.getvalue()


def image_config(settings: dict[str, Any], architecture: str, layers: list[Files]) -> bytes:
    rootfs = {"diff_ids": ["sha256:" + hashlib.sha256(tar_bytes(layer)).hexdigest() for layer in layers]}
    return json.dumps({"os": "linux", "architecture": architecture, "config": settings, "rootfs": rootfs}).encode()


def oci_archive(layers: list[Files], settings: dict[str, Any], architecture: str = "amd64") -> bytes:
    """Returns an OCI layout with an index for several platforms and compressed layers."""
    members: Files = {}

    def add(content: bytes) -> dict[str, Any]:
        digest = hashlib.sha256(content).hexdigest()
        members["blobs/sha256/" + digest] = content
        return {"digest": "sha256:" + digest, "size": len(content)}

    manifest = add(json.dumps({"config": add(image_config(settings, architecture, layers)),
                               "layers": [add(gzip.compress(tar_bytes(layer), 1)) for layer in layers]}).encode())
    index = add(json.dumps({"manifests": [
        {**add(b"{}"), "platform": {"os": "unknown", "architecture": "unknown"}},
        {**manifest, "platform": {"os": "linux", "architecture": architecture}}]}).encode())
    return tar_bytes({**members, "index.json": json.dumps({"manifests": [index]}).encode(),
                      "oci-layout": b'{"imageLayoutVersion": "1.0.0"}'})


def docker_archive(layers: list[Files], settings: dict[str, Any]) -> bytes:
    """Returns an archive as older versions of `docker save` write it."""
    members: Files = {f"{number:064x}/layer.tar": tar_bytes(layer) for number, layer in enumerate(layers)}
    manifest = json.dumps([{"Config": "config.json", "Layers": list(members)}]).encode()
    return tar_bytes({**members, "config.json": image_config(settings, "amd64", layers), "manifest.json": manifest})
