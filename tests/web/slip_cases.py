"""Everyday slips, and actions that need another step first. Guest ids 7520 to 7549."""
import io
import os
import pathlib
import tarfile

from action_base import GuestCase
from support.browser import PHONE
from support.rest import ADMIN, Rest

# Replaces the answers whose address contains arguments[0] with an expression of `answer`.
CHANGE_ANSWERS = """const [plain, [part]] = [fetch, arguments];
window.fetch = async (url, options) => {
    const answer = await plain(url, options);
    return String(url).includes(part) ? %s : answer;
};"""
OVERFLOWS = "return [...document.querySelectorAll('#content .table')].some((one) => one.scrollWidth > one.clientWidth)"


class Slips(GuestCase):
    def test_an_email_address_logs_in_at_the_chosen_realm(self) -> None:
        self.env.rest.post("/access/users", userid="lee@example.com@pve", password=self.env.password)
        self.addCleanup(self.env.rest.delete, "/access/users/lee@example.com@pve")
        self.page.log_in("lee@example.com", self.env.password)
        self.assertEqual(self.page.user(), "lee@example.com@pve")

    def test_the_form_of_a_token_grants_a_role_and_ends_on_the_secret(self) -> None:
        page = self.page
        page.go("/me/tokens?add=1")
        page.fill("[name=tokenid]", "1st")
        page.press("Add", "form")
        page.find(".form-problems", "Check the marked inputs")
        page.find(".input-error", "Begin with a letter")
        page.fill("[name=tokenid]", "reader")
        page.find("form .note", "can do nothing")
        page.choose("[name=role]", "PVEAuditor")
        page.choose("[name=path]", "/")
        page.inspect("token-form")
        page.press("Add", "form")
        token = page.find(".secret").text
        self.addCleanup(self.env.rest.delete, f"/access/users/{ADMIN}/token/reader")
        self.assertEqual([button.text for button in page.all("form button")], ["Copy", "Close"])
        page.inspect("token-secret")
        self.assertTrue(Rest(self.env.node.url, self.env.ca, token).get("/cluster/status"))

    def test_the_join_form_takes_the_address_from_the_token(self) -> None:
        page = self.page
        page.go("/nodes?action=join")
        page.fill("[name=token]", "secret")
        page.find("form .note", "not a whole join token")
        page.fill("[name=token]", "  127.0.0.1:8006/AB/x.y ")
        page.wait("the default address", lambda: page.find("[name=link0]").get_attribute("placeholder")[:1].isdigit())
        page.inspect("join-form")
        page.click("summary", "As a command")
        self.assertRegex(page.find("form pre").text, r"(?s)(?=.*--hostname 127.0.0.1\b)(?=.*--token 127.0.0.1:8006/AB/x.y\b)")

    def test_memory_takes_a_unit(self) -> None:
        page = self.page
        self.add_vm(7520, "sized")
        page.go("/guest/7520/hardware?edit=memory")
        page.fill("[name=memory]", "2X")
        page.press("Save", "form")
        page.find(".input-error", "such as 512M or 2G")
        page.fill("[name=memory]", "2GB")
        self.assertEqual(page.find("[name=memory]").get_attribute("value"), "2GB")
        page.press("Save", "form")
        page.wait("the memory", lambda: str(self.config(7520)["memory"]) == "2048")

    def test_explain_drops_its_verdict_and_speaks_korean(self) -> None:
        page = self.page
        page.go(f"/node/{self.env.name}/firewall?part=explain")
        for name, text in (("from", "192.0.2.7"), ("dest", "192.0.2.1"), ("dport", "8080")):
            page.fill(f"[name={name}]", text)
        page.press("Explain", "form")
        page.find(".fw-answer h2", "port 8080")
        page.set_setting("language", "ko")
        page.find(".fw-answer small", "방화벽이 꺼져 있습니다")
        page.fill("[name=dport]", "80")
        page.gone(".fw-answer")

    def test_a_running_container_is_offered_what_its_actions_need(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_container(7521, "busy")
        page.find(".tree", "busy")
        page.open("/guest/7521/hardware?action=move&for=rootfs")
        page.find("form .note:has(button)", "only while it is off")
        self.assertEqual(len(page.all(".side-panel")), 1)
        page.go("/guest/7521/hardware?edit=net0")
        page.fill("[name='net0.tag']", "5")
        page.find("form .note", "keeps the address")
        page.press("Save", "form")
        page.find("dialog", "Restart: busy (7521)?")
        page.go("/guest/7521?action=clone")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("clone-running")
        page.press("Take a snapshot", "form")
        page.gone("form .note")
        page.fill("[name=newid]", "7522")
        self.addCleanup(self.remove, "lxc", 7522)
        page.press("Clone", "form")
        page.find(".notice", "Clone: done")
        rest.wait(rest.post(self.env.path("lxc", 7521, "status", "stop")))
        page.find(".head button", "Start")
        page.press("More", ".head")
        page.press("Turn into a template")
        page.find("dialog", "cannot become a template")
        page.press("Show the snapshots")
        page.find("#content", "clone-")

    def test_a_double_click_runs_a_job_once_and_a_phone_has_all_actions(self) -> None:
        page, rest = self.page, self.env.rest
        self.add_vm(7523, "twice", scsi0="local:0.004")
        rest.post("/storage", storage="twice", type="dir", path=os.path.join(self.env.folder, "twice"), content="backup")
        self.addCleanup(rest.delete, "/storage/twice", force=1)
        rest.post("/cluster/backup", id="twice", schedule="2200-06-15", storage="twice", vmid=7523)
        self.addCleanup(rest.delete, "/cluster/backup/twice")
        page.go("/backup-jobs/jobs?q=twice")
        page.run(CHANGE_ANSWERS % "(window.runs = (window.runs ?? 0) + 1, answer)", "/twice/run")
        page.run("arguments[0].click(); arguments[0].click()", page.find("td button", "Run now"))
        page.find(".notice", "twice: done")
        self.assertEqual(page.run("return runs"), 1)
        page.resize(PHONE)
        page.press("Actions for twice")
        page.find("[role=menuitem]", "Run now")
        page.open("/backups?q=twice")
        page.find("th", "Newest")
        rest.post("/cluster/notifications/endpoints/webhook", name="the-chat-of-the-team", method="post",
                  url="http://127.0.0.1/")
        self.addCleanup(rest.delete, "/cluster/notifications/endpoints/webhook/the-chat-of-the-team")
        page.go("/notifications/targets")
        page.find("td", "Gets nothing")
        page.inspect("targets")
        self.assertFalse(page.run(OVERFLOWS))
        page.press("Actions for the-chat-of-the-team")
        page.find("[role=menuitem]", "Send a test")
        page.find("[role=menuitem]", "Send warnings and errors here")

    def test_a_failed_download_names_its_cause(self) -> None:
        page = self.page
        archive = pathlib.Path(self.env.node.state_dir, "lost-files", "dump", "vzdump-lxc-7524-2026_01_31-11_00_00.tar")
        archive.parent.mkdir(parents=True)
        with tarfile.open(archive, "w") as files:
            files.addfile(tarfile.TarInfo("./notes"), io.BytesIO())
        self.env.rest.post("/storage", storage="lost-files", type="dir", path=str(archive.parents[1]), content="backup")
        self.addCleanup(self.env.rest.delete, "/storage/lost-files", force=1)
        page.open(f"/storage/lost-files/backup?action=files&for=lost-files:backup/{archive.name}")
        page.find(".side-panel td", "notes")
        archive.write_bytes(b"damaged" * 200)
        page.press("Download notes")
        page.find(".notice.failed", "Download notes: ")
        page.run(CHANGE_ANSWERS % "new Response(new ReadableStream({ pull: (stream) => stream.error() }))", "/download")
        page.press("Download notes")
        page.find(".notice.failed", "may be damaged")

    def test_the_status_of_ha_shows_the_warnings_of_the_server(self) -> None:
        self.page.run(CHANGE_ANSWERS % "Response.json({ ...(await answer.json()), warnings: ['only two votes'] })",
                      "/ha/status/current")
        self.page.go("/ha/status")
        self.page.find("#content .note", "only two votes")

    def test_many_deletions_have_a_summary_and_the_bin_loses_only_what_was_listed(self) -> None:
        page, rest, folder = self.page, self.env.rest, os.path.join(self.env.folder, "spacious")
        self.env.run("sh", "-c", f"mkdir {folder} && mount -t tmpfs -o size=256M,mode=755 none {folder}")
        self.addCleanup(self.env.run, "umount", "-l", folder)
        rest.post("/storage", storage="spacious", type="dir", path=folder, content="images")
        self.addCleanup(rest.delete, "/storage/spacious", force=1)
        for vmid in range(7530, 7535):
            self.add_vm(vmid, f"many-{vmid}", scsi0="spacious:0.004", **{"display-name": f"many-shop {vmid}"})
        self.add_vm(7535, "latecomer", scsi0="spacious:0.004")
        rest.put("/cluster/options", bin=3)
        self.addCleanup(rest.put, "/cluster/options", bin=0)
        self.addCleanup(rest.delete, "/cluster/bin", all=1)
        page.resize((1280, 800))
        self.select_all("many-", 5)
        self.act_on_selection("Delete")
        self.assertNotIn("vm-7530-disk-0", page.read_preview())
        page.inspect("delete-many")
        page.click("dialog summary", "10 items")
        page.find("dialog li", "vm-7530-disk-0")
        self.assertLess(page.run("return document.querySelector('dialog .bad').getBoundingClientRect().bottom"), 800)
        page.agree("Delete")
        page.find(".notice", "5 guests: done")
        page.go("/bin")
        page.press("Empty the bin")
        self.assertIn("many-shop 7530 (7530)", page.read_preview())
        page.inspect("empty-bin")
        self.remove("qemu", 7535)
        page.agree("Empty the bin", "5")
        page.find(".notice", "Empty the bin: done")
        self.assertEqual([row["vmid"] for row in rest.get("/cluster/bin")], [7535])
