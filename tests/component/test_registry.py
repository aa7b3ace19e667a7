#!/usr/bin/python3
"""Pulls from Debian's docker-registry, which runs on the node's loopback interface and wants tokens."""
import gzip
import hashlib
import json
import tarfile
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.node import NodeEnv
from support.oci import image_config, tar_bytes
from support.paths import BUILD
from support.publisher import Publisher, Request
from support.registry import HOST, OCI, Registry, digest_of
from support.rest import ApiError, TaskError
from support.wait import wait_for_api


class Pulls(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)  # it ends the registry too
        cls.rest = cls.env.rest
        guests.make_images(cls.env.node, cls.env.quiet)
        guests.make_storage(cls.rest, cls.env.node, cls.env.quiet)
        cls.registry = Registry(cls.env)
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
        self.assertEqual(self.rest.get(self.env.path("lxc", 100, "config"))["oci-command"], "/bin/sleep 1000")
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
