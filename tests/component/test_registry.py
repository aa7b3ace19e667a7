#!/usr/bin/python3
"""Pulls from Debian's docker-registry, which runs on the node's loopback interface and wants tokens."""
import base64
import gzip
import hashlib
import http.client
import json
import ssl
import subprocess
import tarfile
import time
import unittest
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import support_path  # noqa: F401
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding
from support.deploy import guests
from support.node import NodeEnv
from support.oci import image_config, tar_bytes
from support.paths import BUILD
from support.publisher import Publisher, Request, make_certificate, node_network, trust
from support.rest import ApiError, TaskError
from support.skips import require_programs
from support.wait import wait_for_api

HOST = "127.0.0.1:5000"
OCI = "application/vnd.oci.image."
CONFIG = """version: 0.1
storage: {{filesystem: {{rootdirectory: {folder}/registry}}}}
http: {{addr: "{host}", tls: {{certificate: {certificate}, key: {key}}}}}
auth: {{token: {{realm: "{realm}", service: registry, issuer: test, rootcertbundle: {certificate}}}}}
"""


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


class Registry:
    """Anybody may pull, except from private/*, which needs the user ann."""

    def __init__(self, env: NodeEnv) -> None:
        self.env = env
        self.tls = make_certificate(env.folder, "registry")
        self.tokens = Publisher(env, self.tls)
        self.tokens.files["/token"] = self.issue_token
        config = Path(env.folder, "registry.yml")
        config.write_text(CONFIG.format(folder=env.folder, host=HOST, certificate=self.tls[0], key=self.tls[1],
                                        realm=f"{self.tokens.url}/token"))
        self.process = subprocess.Popen(env.node.enter("docker-registry", "serve", str(config)),
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for_api("the registry", 60, lambda: self.call("GET", "app", "/v2/"))

    def sign(self, repository: str, actions: list[str]) -> str:
        def encode(content: bytes) -> str:
            return base64.urlsafe_b64encode(content).decode().rstrip("=")
        chain = [base64.b64encode(ssl.PEM_cert_to_DER_cert(Path(self.tls[0]).read_text())).decode()]
        claims = {"iss": "test", "aud": "registry", "exp": int(time.time()) + 300,
                  "access": [{"type": "repository", "name": repository, "actions": actions}]}
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "x5c": chain}, claims))
        key: Any = serialization.load_pem_private_key(Path(self.tls[1]).read_bytes(), None)
        return f"{text}.{encode(key.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256()))}"

    def issue_token(self, request: Request) -> None:
        repository = parse_qs(urlsplit(request.path).query)["scope"][0].split(":")[1]
        login = request.headers["Authorization"]
        if login not in (None, "Basic " + base64.b64encode(b"ann:right one").decode()):
            request.answer(401)
            return
        may_pull = login is not None or not repository.startswith("private/")
        request.answer(200, json.dumps({"access_token": self.sign(repository, ["pull"] * may_pull)}).encode())

    def call(self, method: str, repository: str, path: str, body: bytes = b"", kind: str = "") -> http.client.HTTPResponse:
        link = http.client.HTTPSConnection(HOST, timeout=60, context=ssl.create_default_context(cafile=self.tls[0]))
        with node_network(self.env):
            link.connect()
        link.request(method, path, body, {"Authorization": f"Bearer {self.sign(repository, ['pull', 'push'])}",
                                          "Content-Type": kind or "application/octet-stream"})
        response = link.getresponse()
        answer = response.read()
        link.close()
        assert response.status < 300, answer
        return response

    def push_blob(self, repository: str, kind: str, content: bytes) -> dict[str, Any]:
        location = self.call("POST", repository, f"/v2/{repository}/blobs/uploads/").headers["Location"]
        self.call("PUT", repository, f"{location}&digest={digest_of(content)}", content)
        return {"mediaType": OCI + kind, "digest": digest_of(content), "size": len(content)}

    def push_manifest(self, repository: str, tag: str, kind: str, fields: dict[str, Any]) -> dict[str, Any]:
        content = json.dumps({"schemaVersion": 2, "mediaType": OCI + kind, **fields}).encode()
        self.call("PUT", repository, f"/v2/{repository}/manifests/{tag}", content, OCI + kind)
        return {"mediaType": OCI + kind, "digest": digest_of(content), "size": len(content)}

    def push_image(self, repository: str, tag: str, arch: str, base: bytes) -> dict[str, Any]:
        """Its second layer has the file /arch."""
        top = tar_bytes({"arch": f"{repository} {arch}".encode()})
        config = image_config({"Cmd": ["/bin/sleep", "1000"]}, arch, [])
        manifest = self.push_manifest(repository, tag, "manifest.v1+json", {
            "config": self.push_blob(repository, "config.v1+json", config),
            "layers": [self.push_blob(repository, "layer.v1.tar+gzip", layer) for layer in (base, gzip.compress(top))]})
        return {**manifest, "platform": {"os": "linux", "architecture": arch}}


class Pulls(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        require_programs("docker-registry")
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)  # it ends the registry too
        cls.rest = cls.env.rest
        guests.make_images(cls.env.node, cls.env.quiet)
        guests.make_storage(cls.rest, cls.env.node, cls.env.quiet)
        cls.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})
        cls.registry = Registry(cls.env)
        trust(cls.env, cls.registry.tls[0])
        cls.base = Path(guests.TEMPLATE).read_bytes()
        cls.images = [cls.registry.push_image("app", arch, arch, cls.base) for arch in ("arm64", "amd64")]
        cls.index = cls.registry.push_manifest("app", "1.0", "index.v1+json", {"manifests": cls.images})
        cls.folder = Path(cls.env.node.state_dir, "local")

    def setUp(self) -> None:
        self.addCleanup(lambda: [file.unlink() for file in self.folder.rglob("*.tar")])

    def pull(self, name: str, **more: Any) -> None:
        path = self.env.path("storage", "local", "oci-registry-pull")
        self.rest.wait(self.rest.post(path, reference=f"{HOST}/{name}", **more))

    def assert_fails(self, cause: str, name: str, **more: Any) -> None:
        with self.assertRaisesRegex(TaskError, cause):
            self.pull(name, **more)
        self.assertEqual([*self.folder.rglob("*.tar"), *self.folder.glob(".atoll-*")], [])

    def manifest_in(self, file: str) -> str:
        with tarfile.open(self.folder / "template/cache" / file) as archive:
            contents = {member.name: archive.extractfile(member).read() for member in archive}  # type: ignore[union-attr]
        for name, content in contents.items():
            self.assertTrue(not name.startswith("blobs/") or name.endswith(hashlib.sha256(content).hexdigest()), name)
        return json.loads(contents["index.json"])["manifests"][0]["digest"]

    def test_a_tag_or_a_digest_selects_the_architecture(self) -> None:
        self.pull("app:1.0")
        self.pull(f"app@{self.index['digest']}", arch="arm64", filename="small")
        self.assertEqual([self.manifest_in("small.tar"), self.manifest_in("127.0.0.1_5000_app_1.0.tar")],
                         [image["digest"] for image in self.images])

    def test_a_pulled_image_runs(self) -> None:
        def pulls() -> set[str]:
            return {task["upid"] for task in self.rest.get(self.env.path("tasks"), typefilter="ociregistrypull")}
        earlier = pulls()
        for vmid in (100, 101):
            self.rest.wait(self.rest.post(self.env.path("launch", "lxc"), vmid=vmid, image=f"{HOST}/app:1.0",
                                          **{"disk-size": 1}))
        self.assertEqual(self.env.run(f"{BUILD}/bin/atoll", "--run-dir", self.env.node.run_dir, "ct", "exec", "101", "--",
                                      "cat", "/arch").stdout, "app amd64")
        self.assertEqual(self.rest.get(self.env.path("lxc", 100, "config"))["entrypoint"], "/bin/sleep 1000")
        self.assertEqual(len(pulls() - earlier), 1)

    def test_each_failure_has_its_own_message(self) -> None:
        self.assert_fails("has no image", "app:2.0")
        self.assert_fails("no variant for linux/riscv64; it has: linux/arm64, linux/amd64", "app:1.0", arch="riscv64")
        self.assert_fails("is for linux/arm64, not for linux/amd64", "app:arm64")
        layer = self.registry.push_image("broken", "1", "amd64", content := gzip.compress(tar_bytes({"a": b"b"})))
        stored = next(Path(self.env.folder, "registry").glob(f"**/blobs/**/{digest_of(content)[7:]}/data"))
        stored.write_bytes(content[::-1])
        self.assert_fails("damaged data", f"broken@{layer['digest']}")
        with self.assertRaisesRegex(ApiError, "not an OCI reference"):
            self.pull("App:1.0")

    def test_a_private_image_needs_its_password(self) -> None:
        image = self.registry.push_image("private/app", "1", "amd64", self.base)
        self.assert_fails("private and needs a username", "private/app:1")
        self.assert_fails("refuses user 'ann'", "private/app:1", username="ann", password="wrong one")
        self.pull("private/app:1", username="ann", password="right one", filename="mine.tar")
        self.assertEqual(self.manifest_in("mine.tar"), image["digest"])
        wait_for_api("the password to be erased", 20,
                     lambda: not self.env.run("grep", "-rlF", "right one", self.env.node.state_dir, check=False).stdout)

    def test_tags(self) -> None:
        path = self.env.path("query-oci-repo-tags")
        self.assertEqual(sorted(self.rest.get(path, reference=f"{HOST}/app")), ["1.0", "amd64", "arm64"])
        paged = self.registry.tokens  # the registry of Debian 12 sends all tags at once
        paged.files["/v2/many/tags/list"] = lambda request: request.answer(
            200, json.dumps({"tags": ["b" if "last=a" in request.path else "a"]}).encode(),
            {} if "last=a" in request.path else {"Link": '</v2/many/tags/list?last=a&n=1>; rel="next"'})
        self.assertEqual(self.rest.get(path, reference=f"{paged.url.removeprefix('https://')}/many"), ["a", "b"])

    def test_a_redirect_to_another_server_carries_no_token(self) -> None:
        front, store = self.registry.tokens, Publisher(self.env, self.registry.tls)
        self.addCleanup(store.stop)
        config, layer = image_config({}, "amd64", []), self.base

        def demand_token(request: Request) -> None:
            if "Authorization" in request.headers:
                request.answer(307, headers={"Location": store.url + request.path})
            else:
                request.answer(401, headers={"WWW-Authenticate": f'Bearer realm="{front.url}/token",service="registry"'})
        manifest = {"config": {"mediaType": OCI + "config.v1+json", "digest": digest_of(config), "size": len(config)},
                    "layers": [{"digest": digest_of(layer), "size": len(layer)}]}
        store.files.update({"/v2/far/manifests/1": json.dumps(manifest).encode(), f"/v2/far/blobs/{digest_of(config)}": config,
                            f"/v2/far/blobs/{digest_of(layer)}": lambda request: request.send_file(layer, len(layer) // 2 + 1)})
        front.files.update(dict.fromkeys(store.files, demand_token))
        self.rest.wait(self.rest.post(self.env.path("storage", "local", "oci-registry-pull"), filename="far",
                                      reference=f"{front.url.removeprefix('https://')}/far:1"))
        self.manifest_in("far.tar")
        self.assertEqual([request.headers["Authorization"] for request in store.requests], [None] * 4)


if __name__ == "__main__":
    unittest.main(verbosity=2)
