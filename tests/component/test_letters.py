#!/usr/bin/python3
"""Display names, notes, paths and uploaded files in any script."""
import os
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.deploy import guests
from support.events import subscribe
from support.node import NodeEnv
from support.rest import ApiError, Rest

NAME = "웹 서버 #1: 100%"


def named(name: str) -> dict[str, Any]:
    return {"display-name": name}


class Letters(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        cls.folder = Path(cls.env.node.state_dir, "내 자료")
        cls.folder.mkdir()
        cls.rest.post("/storage", storage="local", type="dir", path=str(cls.folder),
                      content="images,rootdir,iso,vztmpl,import,backup,snippets")
        guests.make_images(cls.env.node, cls.env.quiet)
        guests.upload_disk(cls.rest, cls.env.node, cls.env.quiet)
        guests.upload_template(cls.rest, cls.env.node, cls.env.quiet)

    def task(self, *path: object, **params: Any) -> None:
        self.rest.wait(self.rest.post(self.env.path(*path), **params))

    def name_of(self, kind: str, vmid: int) -> str | None:
        """Returns the display name, which must be the same wherever the guest appears."""
        listed = self.rest.get(self.env.path(kind)) + self.rest.get("/cluster/resources")
        rows = [self.rest.get(self.env.path(kind, vmid, below)) for below in ("config", "status/current")]
        rows += [row for row in listed if row.get("vmid") == vmid]
        self.assertEqual([row.get("display-name") for row in rows[1:]], [rows[0].get("display-name")] * 3)
        return rows[0].get("display-name")

    def snapshots(self, kind: str, vmid: int) -> dict[str, str | None]:
        return {row["name"]: row.get("display-name") for row in self.rest.get(self.env.path(kind, vmid, "snapshot"))}

    def check_copies(self, kind: str, vmid: int) -> None:
        """The guest runs, and has the display name NAME."""
        self.assertEqual(self.name_of(kind, vmid), NAME)
        self.task(kind, vmid, "snapshot", snapname="one", **named("업그레이드 전"))
        self.task(kind, vmid, "snapshot", snapname="two")
        self.assertEqual(self.snapshots(kind, vmid), {"one": "업그레이드 전", "two": None, "current": None})
        self.rest.put(self.env.path(kind, vmid, "snapshot", "one", "config"), **named(""))
        self.rest.put(self.env.path(kind, vmid, "snapshot", "two", "config"), **named("둘째"))
        self.assertEqual(self.snapshots(kind, vmid), {"one": None, "two": "둘째", "current": None})
        self.task("vzdump", vmid=vmid, storage="local")

        events = subscribe(self.rest)
        self.rest.put(self.env.path(kind, vmid, "config"), **named("Сервер"))
        events.expect("resource", id=f"{kind}/{vmid}", **named("Сервер"))
        self.task(kind, vmid, "snapshot", "two", "rollback")
        self.task(kind, vmid, "clone", newid=vmid + 1, full=1, **named("복제본"))
        self.task(kind, vmid, "clone", newid=vmid + 2, full=1, snapname="two")
        backup = self.rest.get(self.env.path("storage", "local", "content"), content="backup", vmid=vmid)[0]["volid"]
        source = {"archive": backup} if kind == "qemu" else {"ostemplate": backup, "restore": 1}
        self.task(kind, vmid=vmid + 3, storage="local", unique=1, **source)
        self.assertEqual([self.name_of(kind, vmid + step) for step in range(4)], ["Сервер", "복제본", None, NAME])
        self.rest.put(self.env.path(kind, vmid, "config"), delete="display-name")
        self.assertIsNone(self.name_of(kind, vmid))

    def test_a_vm_keeps_its_name_and_its_medium(self) -> None:
        medium = Path(self.env.folder, "medium")
        medium.write_bytes(bytes(1 << 16))
        self.rest.wait(self.rest.upload(self.env.name, "local", "iso", str(medium), name="설치 디스크.iso"))
        self.assertTrue((self.folder / "template/iso/설치_디스크.iso").is_file())
        self.env.make_vm(100, ide2="local:iso/설치_디스크.iso,media=cdrom", **named(NAME),
                         virtio0=f"local:0,import-from=local:import/{os.path.basename(guests.DISK)},format=qcow2")
        self.check_copies("qemu", 100)

    def test_a_container_keeps_its_name(self) -> None:
        self.env.make_ct(200, rootfs="local:0.1", **named(NAME))
        self.check_copies("lxc", 200)

    def test_a_pool_has_its_name_until_it_goes(self) -> None:
        def names() -> list[str | None]:
            rows = [self.rest.get("/pools/team"), *self.rest.get("/pools"), *self.rest.get("/cluster/resources")]
            return [row.get("display-name") for row in rows if "poolid" in row or row["type"] == "pool"]

        events = subscribe(self.rest)
        self.env.atoll("pool", "create", "team", "--display-name", NAME)
        self.rest.put("/pools/team", comment="kept")
        self.assertEqual(names(), [NAME] * 3)
        self.rest.put("/pools", poolid="team", **named("개발팀"))
        events.expect("resource", id="/pool/team", **named("개발팀"))
        table = self.env.atoll("pool", "list", "--output", "table").stdout.splitlines()
        self.assertEqual(table[-1].index("kept") + len("개발팀"), table[0].lower().index("comment"), table)
        with self.assertRaisesRegex(ApiError, "one line of text"):
            self.rest.put("/pools/team", **named("a\nb"))
        self.rest.delete("/pools/team")
        self.rest.post("/pools", poolid="team")
        self.assertEqual(names(), [None] * 3)

    def test_the_search_reads_only_notes_that_the_user_may_see(self) -> None:
        def search(rest: Rest, words: str, **params: Any) -> dict[int, str]:
            return {row["vmid"]: row["excerpt"] for row in rest.get("/cluster/notes", search=words, **params)}

        self.task("qemu", vmid=300, description="Owner: Kim\nРЕЗЕРВ für Ärzte: 결제 서버", **named("only a name"))
        self.task("qemu", vmid=301, description="가" * 30 + "결제" + "나" * 60)
        self.assertEqual(search(self.rest, "резерв ärzte KIM"), {300: "РЕЗЕРВ für Ärzte: 결제 서버"})
        self.assertEqual(search(self.rest, "결제")[301], "..." + "가" * 14 + "결제" + "나" * 37 + "...")
        self.assertEqual([list(search(self.rest, words, limit=1)) for words in ("결제", "name", "결제 nowhere")], [[300], [], []])
        self.rest.post("/access/users", userid="kim@pve", password="a long password")
        self.rest.put("/access/acl", path="/vms/301", users="kim@pve", roles="PVEVMUser")
        kim = Rest(self.env.node.url, self.env.ca)
        kim.login("kim@pve", "a long password")
        self.assertEqual(list(search(kim, "결제")), [301])


if __name__ == "__main__":
    unittest.main(verbosity=2)
