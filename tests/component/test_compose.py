#!/usr/bin/python3
"""Applies Compose files with images from a registry: as an administrator, after edits, and as a tenant."""
import json
import shlex
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import finish_task
from support.registry import HOST
from support.rest import Rest
from support.wait import wait_for_api
from test_applications import IDLE, ApplicationCase

SHOP = f"""
x-common: &common
  restart: unless-stopped
services:
  web:
    <<: *common
    image: {HOST}/nginx:${{TAG:-1}}
    ports: ["8080:80"]
    volumes: [./html:/usr/share/nginx/html]
    depends_on:
      db: {{condition: service_healthy}}
  db:
    <<: *common
    image: {HOST}/postgres:15
    container_name: shop_db
    env_file: db.env
    volumes: [data:/var/lib/postgresql/data]
volumes:
  data:
"""
QUERY = "psql -U postgres -At -c 'select answer from kept'"


def idle_service(name: str, *lines: str) -> str:
    return "\n    ".join((f"  {name}:", f"image: {HOST}/idle:1", *lines)) + "\n"


class Compose(ApplicationCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.rest.put("/cluster/options", bin=3)
        cls.registry.publish("idle:1", "busybox", Cmd=["/bin/sh", "-c", IDLE])

    def write(self, path: str, text: str) -> str:
        self.shell(f"mkdir -p $(dirname /srv/{path}); printf %s {shlex.quote(text)} >/srv/{path}")
        return f"/srv/{path}"

    def apply(self, path: str, *options: str, code: int = 0) -> str:
        return self.atoll("apply", path, "--disk-size", "1", *options, code=code)

    def services(self, pool: str) -> dict[str, int]:
        guests = [row["vmid"] for row in self.rest.get("/pools", poolid=pool)[0]["members"]]
        return {self.config("lxc", vmid)["compose"].split(",")[0]: vmid for vmid in guests}

    def changes(self, path: str) -> list[str]:
        preview = json.loads(self.apply(path, "--preview", "-o", "json"))
        return [item["code"] for item in preview["changes"]]

    def page(self) -> str:
        return self.shell(f"curl -sf --noproxy '*' --max-time 5 http://{self.env.node.address}:8080/ || true")

    def test_a_web_application_with_its_database_runs_and_follows_its_file(self) -> None:
        path = self.write("shop/compose.yaml", SHOP)
        self.write("shop/db.env", "POSTGRES_PASSWORD='s3cret $x'\r\n")
        self.assertEqual(self.changes(path), ["pool-new", "network-new", *["service-new", "service-volume"] * 2])
        self.registry.publish("nginx:1", "nginx")
        self.registry.publish("postgres:15", "postgres")
        self.assertNotIn("s3cret", self.apply(path))
        web, db = (self.services("shop")[name] for name in ("web", "db"))
        wait_for_api("the published port", 30, lambda: self.page() == "Welcome\n")
        self.inside(db, "psql -U postgres -c 'create table kept as select 42 as answer'")
        self.inside(web, "nc -w 5 db 5432 </dev/null && nc -w 5 shop_db 5432 </dev/null")
        self.inside(web, "echo Shop >/usr/share/nginx/html/index.html")

        newest = self.rest.get("/cluster/changes")[0]["id"]
        self.assertEqual((self.changes(path), self.apply(path).count("unchanged")), ([], 2))
        self.assertEqual(self.rest.get("/cluster/changes")[0]["id"], newest)

        self.registry.publish("nginx:2", "nginx", {"version": b"2"})
        self.write("shop/.env", "TAG=2\n")
        self.write("shop/db.env", "POSTGRES_PASSWORD=other\n")
        self.assertEqual(self.changes(path), ["service-changes", "service-updates"])
        self.apply(path)
        self.assertEqual(self.services("shop"), {"web": web, "db": db})
        self.assertEqual(self.inside(web, "cat /version"), "2")
        self.assertEqual(self.inside(db, f"echo $POSTGRES_PASSWORD; {QUERY}"), "other\n42")
        wait_for_api("the page on its volume", 30, lambda: self.page() == "Shop\n")

        self.back_up(db, "local")
        self.task(f"lxc/{db}/status/stop")
        self.task("lxc", vmid=db, ostemplate=self.volumes("local", content="backup")[0], restore=1, force=1)
        self.assertEqual(self.changes(path), ["start"])
        self.apply(path)
        self.assertEqual(self.inside(db, QUERY), "42")

    def test_a_service_that_leaves_goes_into_the_bin_and_an_undo_brings_it_back(self) -> None:
        first = idle_service("first", "command: [/bin/sh, -c, 'sleep 2']")
        last = idle_service("last", "depends_on: {first: {condition: service_completed_successfully}}")
        path = self.write("jobs/compose.yaml", "services:\n" + first + last + idle_service("extra", "volumes: [./kept:/kept]"))
        self.apply(path, "--bridge", "vmbr0")
        before = self.services("jobs")
        self.assertEqual(self.changes(path), [])
        self.inside(before["extra"], "echo data >/kept/file")
        self.write("jobs/compose.yaml", "services:\n" + first + last)
        self.apply(path)
        self.assertEqual(self.services("jobs").keys(), {"first", "last"})
        self.atoll("undo")
        self.assertEqual(self.services("jobs"), before)
        self.atoll("start", str(before["extra"]))
        self.assertEqual(self.inside(before["extra"], "cat /kept/file"), "data")

    def test_folders_of_the_node_and_beside_the_file_are_never_taken_for_empty(self) -> None:
        service = idle_service("media", "volumes: [/srv/films:/films:ro, ./conf:/conf]")
        path = self.write("media/compose.yaml", "services:\n" + service)
        self.assertIn("line 4: volumes: the node lacks '/srv/films'", self.apply(path, code=2))
        self.write("films/one", "film")
        self.write("media/conf/own", "settings")
        self.assertIn("'./conf' has content", self.apply(path, code=2))
        self.assertNotIn("media", [row["poolid"] for row in self.rest.get("/pools")])
        self.shell("rm /srv/media/conf/own")
        self.assertIn("service-folder", self.changes(path))
        self.apply(path, "--bridge", "vmbr0")
        self.assertEqual(self.inside(self.services("media")["media"], "cat /films/one"), "film")

    def test_a_tenant_stays_within_the_pool_and_off_the_node(self) -> None:
        def apply(name: str, *lines: str, **more: Any) -> str:
            text = "services:\n" + idle_service(name, *lines)
            upid = tenant.post("/cluster/compose", name=name, file=text, memory=64, **{"disk-size": 1}, **more)
            return finish_task(self.rest, upid)

        self.atoll("image", "pull", "local", f"{HOST}/idle:1")
        self.rest.post("/access/tenants", poolid="ann", userid="ann@pve", storage="local", bridge="vmbr0", ports="9000-9009",
                       **{"max-guests": 1})
        token = self.rest.post("/access/users/ann@pve/token/own", privsep=0)["value"]
        tenant = Rest(self.env.node.url, self.env.ca, f"ann@pve!own={token}")
        self.refused(400, "needs Sys.Modify", apply, "blog", "volumes: [/etc:/host]")
        with self.assertRaisesRegex(Exception, "port"):
            apply("blog", "ports: ['8081:80']")
        apply("blog", "ports: ['9000:80']", "volumes: [/etc:/host]", **{"volumes-for-missing": 1})
        self.assertEqual(self.inside(self.services("ann/blog")["blog"], "ls /host"), "")
        with self.assertRaisesRegex(Exception, "max-guests|limit"):
            apply("wiki")


if __name__ == "__main__":
    unittest.main()
