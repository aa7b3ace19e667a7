"""The gallery of new guests, downloads and the sources of images. Guest ids 7700 to 7799."""
import hashlib
import pathlib
from typing import Any

from selenium.webdriver.common.keys import Keys
from support.browser import BrowserCase
from support.deploy import guests
from support.publisher import Publisher


class Gallery(BrowserCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = Publisher(self.env)
        self.addCleanup(self.server.stop)
        self.env.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})

    def free(self, volume: str) -> None:
        self.addCleanup(lambda: self.env.rest.wait(self.env.rest.delete(self.env.path("storage", "local", "content", volume))))

    def create(self, vmid: int) -> dict[str, Any]:
        self.page.fill("[name=vmid]", str(vmid))
        self.page.click("[name=start]")
        self.page.press("Create", "form")
        self.page.find(".launch", "is ready")
        self.addCleanup(lambda: self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", vmid))))
        return self.env.rest.get(self.env.path("qemu", vmid, "config"))

    def test_a_node_without_a_network_offers_the_upload(self) -> None:
        page = self.page
        self.server.publish_image(self.env, "rocky-9", guests.DISK)
        self.server.stop()
        page.go("/create/vm")
        page.fill(".gallery-search", "rocky 9" + Keys.ENTER)
        page.find(".note", "the node cannot reach")
        page.press("Import a disk image")
        page.find(".side-panel [name=file]")
        page.inspect("gallery-offline")

    def test_a_kubernetes_cluster_waits_for_an_image_that_can_be_downloaded(self) -> None:
        page = self.page
        self.server.publish_image(self.env, "debian-13", guests.DISK)
        self.server.stop()
        page.open("/kubernetes?add=1")
        page.find("form .note-bad", "the node cannot reach")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("kubernetes-offline")

    def test_a_failed_download_shows_its_log(self) -> None:
        self.server.publish_image(self.env, "alma-9", guests.DISK)
        self.server.files["/alma-9/disk.qcow2"] = b"damaged"
        self.page.go("/create/vm?image=alma-9")
        self.page.find("pre", "--vmid")
        self.page.press("Create and start", "form")
        self.page.wait("the log", lambda: self.page.address().startswith("/task/"))
        self.page.find("#content", "checksum mismatch")

    def test_windows_asks_for_its_image_and_gets_its_drivers(self) -> None:
        page = self.page
        self.server.files["/virtio-win.iso"] = b"drivers"
        self.env.rest.put("/cluster/image-sources/virtio-win", url=f"{self.server.url}/virtio-win.iso")
        image = pathlib.Path(self.env.folder, "Win11_English.iso")
        image.write_bytes(bytes(1 << 20))
        page.go("/create/vm")
        page.click(".tile", "Windows 11")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("create-windows")
        page.press("Upload an ISO image")
        page.find("[name=file]").send_keys(str(image))
        page.press("Upload", ".side-panel")
        page.find("pre", "local:iso/Win11_English.iso")
        self.free("local:iso/Win11_English.iso")
        page.press("Download the drivers")
        page.find(".note", "Load driver")
        self.free("local:iso/virtio-win.iso")
        config = self.create(7700)
        self.assertEqual([config["ostype"], config["name"], "tpmstate0" in config, config["ide0"].split(",")[0]],
                         ["win11", "windows-7700", True, "local:iso/virtio-win.iso"])

    def test_a_download_takes_its_name_from_the_server(self) -> None:
        page, content = self.page, b"an installer"
        headers = {"Content-Disposition": "attachment; filename=os.iso"}
        self.server.files["/get/1"] = lambda request: request.answer(200, content, headers)
        page.go("/storage/local/iso")
        page.press("Download from a URL")
        page.fill("[name=url]", f"{self.server.url}/get/1")
        page.fill("[name=checksum]", hashlib.sha512(content).hexdigest())
        page.find(".note", "The server has the file: 12")
        page.inspect("download")
        page.press("Download from a URL", ".side-panel")
        page.find("td", "os.iso")
        self.free("local:iso/os.iso")

    def test_an_own_source_appears_in_the_gallery(self) -> None:
        page = self.page
        self.server.publish_image(self.env, "arch", guests.DISK)
        page.go("/settings/images?add=1")
        for name, text in (("id", "house"), ("title", "House <b>OS</b>"), ("url", f"{self.server.url}/arch/disk.qcow2"),
                           ("checksums", "SHA512SUMS"), ("user", "ann")):
            page.fill(f"[name={name}]", text)
        page.inspect("image-sources")
        page.press("Add", ".side-panel")
        page.find("td", "Your own")
        self.addCleanup(self.env.rest.delete, "/cluster/image-sources/house")
        page.go("/create/vm")
        page.click(".tile", "House <b>OS</b>")
        self.assertEqual(self.create(7701)["ciuser"], "ann")
        self.free("local:import/house-cloud-amd64.qcow2")
        self.assertRegex(page.text(".launch"), r"User\s+ann\s+Password\s+\w{16}")
        page.inspect("launch-password")

    def test_the_address_of_a_local_mirror_can_be_allowed(self) -> None:
        page, rest = self.page, self.env.rest
        self.server.publish_image(self.env, "arch", guests.DISK)
        rest.put("/cluster/options", **{"download-allow": "192.0.2.1"})
        page.go("/settings/images?add=1")
        for name, text in (("id", "mirror"), ("url", f"{self.server.url}/arch/disk.qcow2"), ("checksums", "SHA512SUMS")):
            page.fill(f"[name={name}]", text)
        page.click(".side-panel [type=submit]")
        page.find("dialog", "Allow downloads from 127.0.0.1?")
        page.inspect("allow-mirror")
        page.press("Cancel", "dialog")
        page.gone("dialog")
        self.assertEqual(page.all(".notice, .form-problems"), [])
        page.click(".side-panel [type=submit]")
        page.press("Allow this address")
        page.find("td", "mirror")
        self.addCleanup(rest.delete, "/cluster/image-sources/mirror")
        self.assertEqual(rest.get("/cluster/options")["download-allow"], "192.0.2.1,127.0.0.1")
        rest.put("/cluster/options", delete="download-allow")
        page.go("/create/vm?image=mirror")
        page.press("Allow this address")
        page.gone(".note-bad")
        self.assertEqual(rest.get("/cluster/options")["download-allow"], "127.0.0.1")

    def test_the_boxes_show_what_the_preset_gives(self) -> None:
        page = self.page
        page.go("/create/ct")
        page.click(".tile", pathlib.Path(guests.TEMPLATE).name)
        page.click("summary", "Advanced")
        self.assertEqual([page.find(f"[name='{name}']").is_selected() for name in ("unprivileged", "features.nesting")],
                         [True] * 2)
        self.assertNotRegex(page.text("pre"), "unprivileged|features")
        page.click("[name=unprivileged]")
        page.find("pre", "--unprivileged 0")
        page.gone(".note", "container is unprivileged")
        page.find(".note-warn", "It is privileged")
        page.find("details .note-warn", "take the node over")
        page.inspect("create-privileged")
        page.press("Make it unprivileged")
        page.find(".note", "container is unprivileged")
        page.click("[name='features.nesting']")
        page.find("pre", "nesting=0")
        page.go("/create/vm")
        page.click(".tile", "Windows 11")
        page.click("summary", "Advanced")
        self.assertEqual([page.find(f"[name='{name}']").is_selected() for name in ("localtime", "efidisk0.pre-enrolled-keys")],
                         [True] * 2)
        self.assertNotRegex(page.text("pre"), "localtime|efidisk0")
