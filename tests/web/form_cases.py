"""Designed forms, and the hardware page. Guest ids 7400 to 7449."""
from selenium.webdriver.common.keys import Keys
from support.forms import FormCase

PASSWORD = "a password of tests"
VISIBLE_INPUTS = "return [...document.querySelectorAll('form > .form-body > .form-inputs > .input')].length"


class DesignedForms(FormCase):
    def test_a_cancelled_edit_is_dropped_and_a_restored_one_is_marked(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/access/users", userid="draft@pve")
        self.addCleanup(rest.delete, "/access/users/draft@pve")
        page.go("/access/users?edit=draft@pve")
        page.click("[name=enable]")
        page.press("Cancel", "form")
        page.gone("#content form")
        page.go("/access/users?edit=draft@pve")
        page.fill("[name=comment]", "later")
        self.submit()
        self.assertEqual(rest.get("/access/users/draft@pve")["enable"], 1)

        page.go("/access/users?edit=draft@pve")
        page.click("[name=enable]")
        page.open("/access/users?edit=draft@pve")
        page.find(".note", "restored: Enabled")
        page.inspect("form-restored")
        page.press("Discard")
        page.find("[name=enable]:checked")
        page.gone(".input-restored")

    def test_a_form_that_was_left_keeps_its_input_but_no_secret(self) -> None:
        page = self.page
        page.go("/access/users?add=1")
        page.fill("[name=email]", "ann@example.org")
        page.fill("[name=password]", PASSWORD)
        page.press("Guests", ".tabs")
        page.gone("#content form")
        self.assertNotIn(PASSWORD, page.run("return JSON.stringify([sessionStorage, localStorage])"))
        page.driver.back()
        page.find(".note", "restored")
        self.assertEqual([page.find(f"[name={name}]").get_attribute("value") for name in ("email", "password")],
                         ["ann@example.org", ""])

    def test_a_form_checks_before_it_sends(self) -> None:
        page = self.page
        page.go("/firewall/aliases?add=1")
        page.find("[name=cidr]")
        page.run("const plain = fetch; window.sent = 0;"
                 "window.fetch = (url, how) => (sent += how?.method === 'POST', plain(url, how))")
        page.press("Add", "form")
        page.find(".input-error", "Enter a name.")
        page.inspect("form-checked")
        page.go("/create/vm?image=alma-9")
        page.fill("[name=address]", "192.0.2.7")
        page.click("form [type=submit]")
        page.find(".input-error", "Add the length of the prefix")
        self.assertEqual(page.run("return sent"), 0)

    def test_sizes_that_the_node_cannot_give_get_a_note(self) -> None:
        page = self.page
        self.make_vm(7409, scsi0="local:0.004")
        for address in ("/guest/7409/hardware?add=disk", "/guest/7409/hardware?edit=scsi0", "/create/vm?image=alma-9"):
            page.go(address)
            page.fill("[name=disk-size]", "60000")
            page.find(".form-inputs .note", "local has only")
        page.fill("[name=memory]", "4000000")
        page.find(".form-inputs .note", "of memory")
        page.inspect("form-sizes")
        page.fill("[name=memory]", "16")
        page.gone(".form-inputs .note", "of memory")
        page.go("/storage/local")
        page.find(".card", "Promised to the disks")

    def test_the_notice_of_a_failure_folds_away_and_a_success_removes_it(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7408, name="stubborn", lock="backup")
        page.go("/guest/7408")
        page.press("Start", ".head")
        page.find(".notice.failed")
        page.wait("the folded notice", lambda: page.go("/guests") or page.go("/pools") or page.all(".foot .folded-notices"), 20)
        page.gone(".notice")
        page.inspect("notices-folded")
        page.press("Notices: 1")
        page.find(".notice.failed")
        self.env.atoll("vm", "unlock", "7408")
        self.addCleanup(lambda: rest.wait(rest.post(self.env.path("qemu", 7408, "status", "stop"))))
        page.go("/guest/7408")
        page.press("Start", ".head")
        page.find(".notice", "done")
        self.assertEqual(page.all(".notice.failed, .folded-notices"), [])

    def test_forms_begin_with_few_inputs_and_places_have_few_tabs(self) -> None:
        page = self.page
        self.make_vm(7400, net0="virtio,bridge=vmbr0")
        for address in ("/backup-jobs/tests?add=1", "/settings/metrics?add=1", "/replication?add=1", "/settings?edit=crs",
                        "/guest/7400/options?edit=startup", "/guest/7400/cloudinit?edit=ipconfig0",
                        "/guest/7400/snapshots?action=clone", "/guest/7400/summary?action=remote",
                        "/guest/7400/hardware?add=hostpci", "/guest/7400/hardware?add=usb"):
            with self.subTest(address):
                page.go(address)
                page.find(".side-panel .input")
                page.inspect(f"form{address}")
                self.assertIn(page.run(VISIBLE_INPUTS), range(1, 9))
                self.assertIn(len(page.all(".tabs a")), range(5, 11))
                self.assertEqual(len(page.all(".tabs a[aria-current]")), 1)

    def test_advanced_has_a_filter_and_an_absent_input_is_not_sent(self) -> None:
        page = self.page
        page.go("/settings/metrics?add=1")
        page.choose("[name=influxdbproto]", "https")
        page.fill("[name=bucket]", "typed")
        page.click("summary", "Advanced")
        page.click("summary", "As a command")
        page.find("pre", "--bucket typed")
        page.choose("[name=type]", "graphite")
        page.gone("[name=bucket]")
        self.assertNotIn("bucket", page.find("pre", "--port 2003").text)
        page.go("/storage?add=dir")
        page.click("summary", "Advanced")
        page.find("[name=format]")
        page.fill("form [type=search]", "prealloc")
        page.gone("[name=format]")
        page.find("[name=preallocation]")
        page.inspect("form-advanced")

    def test_a_permission_gets_its_path_from_a_picker_and_shows_it_on_a_phone(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7401, name="picked")
        rest.post("/access/users", userid="picker@pve")
        self.addCleanup(rest.delete, "/access/users/picker@pve")
        page.open("/access/permissions?add=1")
        page.fill("[name=path]", "pick")
        page.find("[role=option]", "Guest picked (7401)")
        page.inspect("acl-picker")
        page.keys(Keys.ENTER)
        page.click("[name=users] [value='picker@pve']")
        page.click("[name=roles] [value=PVEAuditor]")
        self.submit("Add")
        self.assertIn(("/vms/7401", "picker@pve"), [(row["path"], row["ugid"]) for row in rest.get("/access/acl")])
        page.resize((390, 844))
        page.find("td", "/vms/7401")
        page.inspect("acl-list")

    def test_an_edit_outlasts_another_change_but_does_not_overwrite_it(self) -> None:
        page, path = self.page, self.env.path("qemu", 7402, "config")
        self.make_vm(7402)
        page.open("/guest/7402/options?edit=name")
        page.fill("[name=name]", "mine")
        self.env.rest.put(path, description="theirs")
        page.press("Save", "form")
        page.find(".form-problems", "Save again")
        self.submit()
        self.assertEqual([self.config(7402)[key].strip() for key in ("name", "description")], ["mine", "theirs"])
        page.open("/guest/7402/options?edit=name")
        page.fill("[name=name]", "late")
        self.env.rest.put(path, name="theirs")
        for _ in range(2):
            page.press("Save", "form")
            page.find(".form-problems", "has changed this meanwhile: Name")
        self.assertEqual(self.config(7402)["name"], "theirs")

    def test_slips_get_plain_words_and_enter_in_a_picker_sends_nothing(self) -> None:
        rest, page = self.env.rest, self.page
        rest.post("/pools", poolid="slips")
        self.addCleanup(rest.delete, "/pools/slips")
        self.make_vm(7403, scsi0="local:0.001")
        page.open("/backup-jobs?add=1")
        page.choose("[name=selection]", "pool")
        page.press("Add", "form")
        page.find(".form-problems", "Pool")
        page.find(".input-error", "Enter a value.")
        page.fill("[name=pool]", "slips" + Keys.ENTER)
        page.press("Cancel", "form")
        page.go("/guest/7403/hardware?edit=cores")
        page.fill("[name=cores]", "0.5")
        page.press("Save", "form")
        page.find(".input-error", "Enter a whole number.")
        page.go("/storage")
        self.act_on("local", "Delete")
        page.find("dialog", "is in use by")
        page.inspect("storage-in-use")
        page.press("Cancel", "dialog")
        self.assertNotIn("slips", [job.get("pool") for job in rest.get("/cluster/backup")])


class Hardware(FormCase):
    def test_pickers_set_the_processor_the_machine_and_the_boot_order(self) -> None:
        page = self.page
        self.make_vm(7410, scsi0="local:1,format=qcow2,discard=on", ide2="none,media=cdrom", ide0="local:cloudinit",
                     net0="virtio,bridge=vmbr0", serial0="socket", bios="ovmf", boot="order=scsi0;net0")
        page.open("/guest/7410/hardware")
        page.find("[data-name=cores]", "1 core · 1 socket · kvm64")
        page.inspect("hardware")
        page.press("Add an EFI disk")
        self.submit("Add")
        page.gone(".note")
        page.press("Edit Processor")
        page.fill("[name='cpu.cputype']", "v2 mixed")
        page.find("[role=option]", "x86-64-v2-AES")
        page.inspect("hardware-processor")
        page.keys(Keys.ENTER)
        self.submit()
        page.press("Edit Machine type")
        page.choose("[name='machine.type']", "q35")
        self.submit()
        page.press("Edit Boot order")
        page.click(".boot-order [value=ide2]")
        page.press("Move CD drive (ide2) up")
        page.press("Move CD drive (ide2) up")
        page.click(".boot-order [value=net0]")
        page.inspect("hardware-boot")
        self.submit()
        config = self.config(7410)
        self.assertEqual([config[key] for key in ("cpu", "machine", "boot")], ["x86-64-v2-AES", "q35", "order=ide2;scsi0"])
        self.assertEqual(self.env.rest.get(self.env.path("qemu", 7410, "feature"), feature="snapshot")["hasFeature"], 1)

    def test_a_new_disk_is_qcow2_and_its_size_grows_it(self) -> None:
        page = self.page
        self.make_vm(7411)
        page.open("/guest/7411/hardware")
        page.press("Add to Disks")
        page.fill("[name=disk-size]", "1")
        page.inspect("hardware-add-disk")
        self.submit("Add")
        page.press("Edit Disk (scsi0)")
        page.fill("[name=disk-size]", "0.5")
        page.find(".note", "cannot shrink")
        page.inspect("hardware-disk")
        page.fill("[name=disk-size]", "3")
        page.click("[name='scsi0.discard']")
        self.submit()
        self.assertRegex(self.config(7411)["scsi0"], r"\.qcow2,.*discard=on.*size=3G")
        self.assertEqual([row["size"] for row in self.env.rest.get(self.env.path("storage", "local", "content"), vmid=7411)],
                         [3 << 30])

    def test_an_undo_restores_the_disk_and_the_boot_order(self) -> None:
        page = self.page
        self.make_vm(7412, scsi0="local:0.01", ide2="none,media=cdrom", net0="virtio,bridge=vmbr0", boot="order=scsi0;net0")
        before = self.config(7412)
        page.open("/guest/7412/hardware")
        page.keep_notices()
        for name, title, verb in (("scsi0", "Disk", "Detach"), ("ide2", "CD drive", "Remove")):
            self.act_on(f"{title} ({name})", verb)
            page.gone(f"[data-name={name}]")
            page.press("Undo")
            page.find(".notice", f"Undo · {verb}")
            self.assertEqual(self.config(7412), before)

    def test_pending_changes_stand_beside_the_present_values(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7413, sata0="local:0.01", net0="virtio,bridge=vmbr0", boot="order=sata0;net0", start=1)
        before, pending = self.config(7413), self.env.path("qemu", 7413, "pending")
        page.open("/guest/7413/hardware?edit=memory")
        page.fill("[name=memory]", "128")
        self.submit()
        self.assertIn("64.0 MiB", page.find("[data-name=memory]", "After the next start: 128 MiB").text)
        self.act_on("Disk (sata0)", "Detach")
        page.find("[data-name=sata0]", "The next start removes it")
        page.inspect("hardware-pending")
        page.press("Revert", "[data-name=sata0]")
        page.press("Revert", "[data-name=memory]")
        page.gone(".setting-pending")
        self.assertEqual(self.config(7413), before)
        page.open("/guest/7413/hardware")
        page.keep_notices()
        self.act_on("Disk (sata0)", "Detach")
        page.press("Undo")
        page.find(".notice", "Undo · Detach")
        self.assertEqual([row for row in rest.get(pending) if "pending" in row or "delete" in row], [])

    def test_a_running_vm_loses_a_device_only_after_a_question(self) -> None:
        page = self.page
        self.make_vm(7440, scsihw="virtio-scsi-pci", scsi0="local:0.01", net0="virtio,bridge=vmbr0", boot="order=scsi0",
                     start=1)
        before = self.config(7440)
        page.open("/guest/7440/hardware")
        page.find(".head", "running")
        page.keep_notices()
        for title, verb, text in (("Network interface (net0)", "Remove", "connections break"),
                                  ("Disk (scsi0)", "Detach", "unwritten data is lost")):
            self.act_on(title, verb)
            page.find("dialog", text)
            page.inspect("hardware-unplug")
            page.press("Cancel", "dialog")
            self.assertEqual(self.config(7440), before)
        self.act_on("Disk (scsi0)", "Detach")
        page.press("At the next start", "dialog")
        page.find(".notice", "At the next start")
        page.inspect("hardware-unplug-later")
        pending = self.env.rest.get(self.env.path("qemu", 7440, "pending"))
        self.assertEqual([row["key"] for row in pending if row.get("delete") and row["key"] != "boot"], ["scsi0"])
        page.press("Undo")
        page.wait("the undo", lambda: self.config(7440) == before)
        page.open("/guest/7440/hardware")
        page.keep_notices()
        self.act_on("Disk (scsi0)", "Detach")
        page.press("Detach", "dialog")
        page.press("Undo")
        page.find(".notice", "needs a restart")
        page.inspect("hardware-unplug-undone")
        self.assertEqual(self.config(7440), before)
        page.open("/guest/7440/changes")
        page.press("Undo this action")
        page.find("dialog", "It can lose a removed device at once")
        page.press("Cancel", "dialog")

    def test_a_running_container_keeps_a_detached_mount_point_until_its_next_start(self) -> None:
        page = self.page
        self.make_container(7441, mp0="local:0,mp=/data", net0="name=eth0,bridge=vmbr0", start=1)
        page.open("/guest/7441/hardware")
        page.find(".head", "running")
        self.act_on("Network interface (net0)", "Remove")
        page.find("dialog", "connections break")
        page.press("Cancel", "dialog")
        self.act_on("Mount point (mp0)", "Detach")
        page.find("[data-name=mp0]", "The next start removes it")

    def test_each_setting_needs_its_own_privilege(self) -> None:
        rest, page = self.env.rest, self.page
        self.make_vm(7414, scsi0="local:0.01", ide2="none,media=cdrom")
        rest.post("/access/users", userid="operator@pve", password=PASSWORD)
        self.addCleanup(rest.delete, "/access/users/operator@pve")
        rest.put("/access/acl", path="/vms/7414", users="operator@pve", roles="PVEVMUser")
        page.log_in("operator@pve", PASSWORD)
        page.go("/guest/7414/hardware")
        for name, privilege in (("cores", "CPU"), ("memory", "Memory"), ("scsi0", "Disk"), ("bios", "HWType")):
            page.find(f"[data-name={name}] [aria-disabled][title*='VM.Config.{privilege}']")
        page.press("Edit CD drive (ide2)")
        page.find("[name=iso]")

    def test_a_container_gets_a_mount_point_and_a_larger_root(self) -> None:
        page = self.page
        self.make_container(7415, rootfs="local:0.0625", net0="name=eth0,bridge=vmbr0,ip=192.0.2.5/24,gw=192.0.2.1")
        page.open("/guest/7415/hardware?edit=rootfs")
        page.fill("[name=disk-size]", "0.125")
        self.submit()
        page.press("Add to Disks")
        page.fill("[name=mount-path]", "/srv")
        page.fill("[name=disk-size]", "0.0625")
        self.submit("Add")
        page.press("Edit Network interface (net0)")
        page.fill("[name='net0.ip']", "dhcp")
        page.inspect("resources")
        self.submit()
        config = self.config(7415, "lxc")
        self.assertIn("size=128M", config["rootfs"])
        self.assertLessEqual({"mp=/srv", "backup=1"}, set(config["mp0"].split(",")))
        self.assertNotIn("gw=", config["net0"])

    def test_a_setting_that_is_on_until_it_is_set_has_a_ticked_box(self) -> None:
        page = self.page
        self.make_vm(7419, ostype="win11", scsi0="local:0.001")
        page.open("/guest/7419/options?edit=localtime")
        page.click("[name=localtime]")
        self.submit()
        page.open("/guest/7419/hardware?edit=scsi0")
        page.click("form summary", "Advanced")
        page.click("[name='scsi0.detect_zeroes']")
        self.submit()
        self.assertEqual(self.config(7419)["localtime"], 0)
        self.assertIn("detect_zeroes=0", self.config(7419)["scsi0"])
