"""The form of a new guest shows what the guest gets. Guest ids 7800 to 7809."""
import os
from typing import Any

from support.deploy import guests
from support.forms import FormCase

# Returns the value or the tick of each input.
SHOWN = """return Object.fromEntries([...document.querySelectorAll('main form :is(input, select, textarea)[name]')]
    .map((one) => [one.name, one.type === 'checkbox' ? String(Number(one.checked)) : one.value]))"""
DEFAULT_KEYS = {"cpu": "cputype", "machine": "type", "agent": "enabled", "efidisk0": "file", "tpmstate0": "file"}
NOT_SETTINGS = {"vmid", "image", "preset", "drivers", "pool", "start", "ha-managed", "storage", "disk-size", "bridge", "vlan",
                "address", "gateway", "disks0", "interfaces0"}
# The creation adds these, and the form has no value for them.
GENERATED = {"digest", "meta", "smbios1.uuid", "vmgenid", "hardware-version", "pci-layout", "arch"}
ON_BY_DEFAULT = {"acpi", "allow-ksm", "ciupgrade", "kvm", "reboot", "tablet", "console", "agent.freeze-fs", "localtime",
                 "amd-sev.allow-smt"}
# A picker shows the word for its value.
MEANINGS = {"Linux": "l26", "Windows 11, 2022, 2025": "win11", "Q35, newest version": "q35"}


def parts_of(name: str, value: object) -> dict[str, str]:
    if name not in (*DEFAULT_KEYS, "features", "boot", "smbios1"):
        return {name: str(value)}
    pairs = [item.split("=") if "=" in item else (DEFAULT_KEYS[name], item) for item in str(value).split(",")]
    return {f"{name}.{key}": text for key, text in pairs}


class NewGuest(FormCase):
    def open_form(self, kind: str, tile: str, vmid: int, **values: str) -> None:
        self.page.go(f"/create/{kind}")
        self.page.click(".tile", tile)
        self.page.find("pre", "--bridge vmbr0")
        self.fill({"vmid": str(vmid), "disk-size": "1", **values})
        self.page.click("[name=start]")

    def fill(self, values: dict[str, str]) -> None:
        for name, text in values.items():
            self.page.fill(f"[name='{name}']", text)

    def create_and_compare(self, kind: str, vmid: int) -> dict[str, Any]:
        """Each setting of the guest was shown, and each shown value is in effect. Returns the configuration."""
        page = self.page
        page.click("summary", "Advanced")
        page.find(".form-heading", "Processor")
        shown = {name: MEANINGS.get(value, value) for name, value in page.run(SHOWN).items()
                 if name.split(".")[0] not in NOT_SETTINGS}
        page.press("Create", "form")
        page.find(".launch", "is ready")
        self.addCleanup(self.destroy, kind, vmid)
        config = self.config(vmid, kind)
        devices = ("scsi", "sata", "ide", "net", "ipconfig", "serial", "mp", "rootfs")
        got = {part: text for name, value in config.items() if name.rstrip("0123456789") not in devices
               for part, text in parts_of(name, value).items() if part not in GENERATED and not part.endswith(".size")}
        wanted = {name: value for name, value in shown.items()
                  if name in got or value not in ("", "0") and name not in ON_BY_DEFAULT}
        for name in ("efidisk0.file", "tpmstate0.file"):  # a size has become a volume
            if name in got:
                got[name] = got[name].split(":")[0] + ":1"
        if "machine.type" in got:  # the creation fixes the version
            got["machine.type"] = got["machine.type"].split("-")[1]
        got.pop("cipassword", None)  # the page has made one up
        wanted.pop("cipassword", None)
        self.assertEqual(got, wanted)
        return config

    def test_a_cloud_image_goes_into_a_vlan_with_further_devices(self) -> None:
        page = self.page
        self.env.rest.post("/pools", poolid="launched", **{"display-name": "개발팀"})
        self.addCleanup(self.env.rest.delete, "/pools/launched")
        self.open_form("vm", os.path.basename(guests.DISK), 7800, vlan="30", address="192.0.2.10/24", gateway="192.0.2.1",
                       tags="web", **{"display-name": "웹 서버"})
        page.choose("[name=pool]", "launched")
        page.click("[name=onboot]")
        page.press("Add a disk")
        page.press("Add an interface")
        self.fill({"disks0.size": "2", "interfaces0.vlan": "40", "interfaces0.address": "198.51.100.2/24"})
        page.inspect("create-network")
        config = self.create_and_compare("qemu", 7800)
        self.assertEqual([config[name].split(",", 1)[1] for name in ("net0", "net1", "scsi2")],
                         ["bridge=vmbr0,tag=30", "bridge=vmbr0,tag=40", "discard=on,iothread=1,size=2G"])
        self.assertEqual([config[name] for name in ("ipconfig0", "ipconfig1", "onboot")],
                         ["ip=192.0.2.10/24,gw=192.0.2.1", "ip=198.51.100.2/24", 1])
        page.press("Summary", ".tabs")
        page.find("h1", "웹 서버")
        page.find(".facts", "개발팀")
        page.go("/pools/launched")
        page.find("h1", "개발팀")

    def test_windows_shows_its_firmware(self) -> None:
        page = self.page
        medium = os.path.join(self.env.folder, "launch.iso")
        with open(medium, "wb") as file:
            file.write(bytes(1 << 16))
        rest = self.env.rest
        rest.wait(rest.upload(self.env.name, "local", "iso", medium))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("storage", "local", "content", "local:iso/launch.iso"))))
        page.open("/create/vm?image=local:iso/launch.iso")
        page.choose("[name=preset]", "windows-11")
        self.fill({"vmid": "7801", "disk-size": "1"})
        page.click("[name=start]")
        page.click("summary", "Advanced")
        page.wait("UEFI", lambda: page.find("[name=bios]").get_attribute("value") == "ovmf")
        self.assertEqual([heading.text for heading in page.all(".form-heading")],
                         ["Processor", "Memory", "System", "Other devices", "Options"])
        self.assertEqual(page.all("[name=tdf], [name=smp], [name='boot.legacy'], [name=ciuser], [name=address]"), [])
        page.run("document.querySelector('.form-heading').scrollIntoView()")
        page.inspect("create-advanced")
        page.click("summary", "Advanced")
        self.create_and_compare("qemu", 7801)

    def test_a_container_gets_its_address_and_a_mount_point(self) -> None:
        page = self.page
        self.open_form("ct", os.path.basename(guests.TEMPLATE), 7802, vlan="30", address="192.0.2.11/24", gateway="192.0.2.1")
        self.fill({"hostname": "웹"})
        page.find(".input-error", "Only A–Z")
        page.press("Add a disk")
        self.fill({"hostname": "web", "disks0.size": "0.1", "disks0.path": "/srv"})
        page.inspect("create-ct-network")
        page.click("summary", "Advanced")
        page.choose("[name=ostype]", "unmanaged")
        page.click("summary", "Advanced")
        config = self.create_and_compare("lxc", 7802)
        self.assertLessEqual({"tag=30", "ip=192.0.2.11/24", "gw=192.0.2.1"}, set(config["net0"].split(",")))
        self.assertIn("mp=/srv", config["mp0"])
