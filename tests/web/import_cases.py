"""The import of machines from VMware. The guests have the ids 7700 to 7709."""
import threading
from pathlib import Path

from support.forms import FormCase
from support.vmware import OVF, PASSWORD, VMX, Esxi, archive, to_vmdk

DISK = bytes(range(256)) * 8192


class ImportCases(FormCase):
    def test_several_machines_come_from_a_new_host(self) -> None:
        page, esxi = self.page, Esxi(self.env)
        self.addCleanup(esxi.stop)
        esxi.add_machine("database", DISK, DISK, VMX.replace("debian12", "windows2019srv").replace("pvscsi", "lsisas1068"))
        running = esxi.add_machine("web", DISK, DISK)
        running.is_running = True
        esxi.add_machine("wiki", DISK, DISK)
        page.go("/create/vm")
        page.click("a.tile", "Import from VMware")
        page.press("Connect an ESXi host")
        self.addCleanup(self.env.rest.delete, "/storage/esxi", force=1)
        page.click("form summary")
        for name, value in (("server", "127.0.0.1"), ("port", esxi.settings["port"]), ("password", PASSWORD)):
            page.fill(f"form [name={name}]", str(value))
        page.click("form [type=submit]")
        page.find(".note", esxi.fingerprint)
        page.inspect("import-connect")
        page.press("Trust this certificate")
        page.click("form [type=submit]")
        for at, name in enumerate(("database", "web")):
            page.click(".machines label", name)
            page.fill(f".machines > li:nth-child({at + 1}) [name=vmid]", str(7700 + at))
            self.addCleanup(self.destroy, "qemu", 7700 + at)
        page.find(".note", "Shut it down")
        page.find("[aria-disabled=true]", "Import 2 machines")
        page.inspect("import")
        running.is_running = False
        page.press("Check again")
        page.gone("[aria-disabled=true]", "Import 2 machines")
        released = threading.Event()
        self.addCleanup(released.set)
        esxi.on_read = lambda request, _offset: request.headers["Range"] != "bytes=0-511" and not released.wait(120)
        page.press("Import 2 machines")
        page.find(".runs .meter")
        page.inspect("import-runs")
        released.set()
        page.wait("both imports", lambda: len(page.all(".runs span", "Imported")) == 2, 120)
        self.assertEqual([self.config(7700)[key] for key in ("name", "ostype", "boot")],
                         ["database", "win10", "order=sata0;sata1"])
        self.assertEqual(self.config(7701)["net0"], "vmxnet3=00:0C:29:C5:D6:E7,bridge=vmbr0")

    def test_an_ova_is_uploaded_and_imported(self) -> None:
        page, path = self.page, Path(self.env.folder, "My App.OVA")
        path.write_bytes(archive({"app.ovf": OVF.encode(), "app disk1.vmdk": to_vmdk(DISK * 2)}))
        page.go("/create/import")
        page.click(".import-source button", "Upload")
        page.find("[name=file]").send_keys(str(path))
        page.inspect("import-upload")
        page.click("form [type=submit]")
        page.click(".machines label", "App")
        page.fill(".machines [name=vmid]", "7702")
        page.inspect("import-ova")
        page.click(".form-buttons .main")
        page.find(".runs span", "Imported", 120)
        self.addCleanup(self.destroy, "qemu", 7702)
        page.inspect("import-ova-done")
        self.assertIn("vm-7702-disk", str(self.config(7702)))
