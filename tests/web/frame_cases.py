"""The login, the frame, the list of guests and the tasks. Guest ids 700 to 799."""
import os
import urllib.parse

from selenium.webdriver.common.keys import Keys

from support.browser import PHONE, BrowserCase
from support.rest import ADMIN, Rest
from support.wait import wait_for_api

GUESTS = {700: "frame-web", 701: "frame-db", 702: "frame-mail"}
ROW = ".guest:not(.heads)"
MARKUP = "<img src=x id=injected>"


class Frame(BrowserCase):
    """Has three stopped VMs without disks."""

    @classmethod
    def setUpClass(cls) -> None:
        rest = cls.env.rest
        for vmid, name in GUESTS.items():
            rest.wait(rest.post(cls.env.path("qemu"), vmid=vmid, name=name, memory=64, tags="frame"))
            cls.addClassCleanup(cls.remove, vmid)

    @classmethod
    def remove(cls, vmid: int) -> None:
        cls.stop(vmid)
        cls.env.rest.wait(cls.env.rest.delete(cls.env.path("qemu", vmid)))

    @classmethod
    def stop(cls, vmid: int) -> None:
        if cls.status(vmid) != "stopped":
            cls.env.rest.wait(cls.env.rest.post(cls.env.path("qemu", vmid, "status", "stop")))

    @classmethod
    def status(cls, vmid: int) -> str:
        return cls.env.rest.get(cls.env.path("qemu", vmid, "status", "current"))["status"]

    def tags(self, vmid: int) -> set[str]:
        return set(self.env.rest.get(self.env.path("qemu", vmid, "config")).get("tags", "").split(";"))

    def wait_for_rows(self, *names: str) -> None:
        script = f"return [...document.querySelectorAll('{ROW} .name')].map((link) => link.innerText)"
        self.page.wait(f"the rows {names}", lambda: self.page.run(script) == list(names))

    def open_list(self) -> None:
        self.page.go("/guests?q=frame-")
        self.wait_for_rows(*GUESTS.values())

    def log_in_with(self, user: str, roles: dict[int, str]) -> None:
        rest = self.env.rest
        rest.post("/access/users", userid=user, password="a long password")
        self.addCleanup(rest.delete, f"/access/users/{user}")
        for vmid, role in roles.items():
            rest.put("/access/acl", path=f"/vms/{vmid}", users=user, roles=role)
        self.page.log_in(user, "a long password")

    def test_a_wrong_password_and_logging_out(self) -> None:
        page = self.page
        cookie = page.driver.get_cookie("PVEAuthCookie")
        self.assertTrue(cookie["httpOnly"])
        self.assertNotIn("PVE:", page.run("return document.cookie + JSON.stringify(localStorage)"))
        page.press(ADMIN)
        page.press("Log out")
        page.wait("the page to load anew", lambda: page.run("return !document.querySelector('.app')"))
        page.find(".login")
        page.driver.add_cookie({"name": cookie["name"], "value": cookie["value"]})
        page.run("window.old = fetch('/api2/json/version').then((answer) => answer.status)")
        page.fill("[name=username]", "nobody")
        page.fill("[name=password]", "wrong-password" + Keys.ENTER)
        page.find("[role=alert]", "is wrong")
        self.assertEqual(page.run("return window.old"), 401)
        page.inspect("login")

    def age_session(self, minutes: int) -> None:
        session = self.page.run("return JSON.parse(localStorage['atoll.session'])")
        self.page.set_setting("session", {**session, "issuedMs": session["issuedMs"] - minutes * 60_000})
        self.page.run("document.dispatchEvent(new Event('visibilitychange'))")

    def test_the_ticket_is_renewed_and_its_end_keeps_the_place(self) -> None:
        page = self.page
        self.open_list()
        page.click("[aria-label=frame-db]")
        self.age_session(70)
        age = "return Date.now() - JSON.parse(localStorage['atoll.session']).issuedMs"
        page.wait("a new ticket", lambda: page.run(age) < 3600_000)
        self.age_session(130)
        page.find(".login", "Your session has ended")
        self.assertEqual(page.all(ROW), [])
        page.fill("[name=password]", self.env.password + Keys.ENTER)
        page.find(".selection", "1 selected")

    def test_the_idle_limit_logs_out(self) -> None:
        self.page.go("/me")
        self.page.choose("[name=idle]", "5")
        self.page.inspect("me")
        self.page.set_setting("lastInputMs", 1)
        self.age_session(0)
        self.page.find(".login")

    def test_filter_and_order_survive_a_reload(self) -> None:
        page = self.page
        page.press("Guests", ".top")
        page.fill(".guest-bar input", "tag:frame type:vm")
        page.press("Name", ".heads")
        self.wait_for_rows("frame-db", "frame-mail", "frame-web")
        page.open(page.address())
        self.wait_for_rows("frame-db", "frame-mail", "frame-web")
        page.click("[aria-label='Select all']")
        page.inspect("guests")
        page.fill(".guest-bar input", "frame-w")
        page.find(".selection", "2 hidden by the filter")
        page.fill(".guest-bar input", "no-such-guest")
        page.find(".empty", "No guest matches")

    def test_keys_alone_find_select_and_open(self) -> None:
        page = self.page
        self.open_list()
        page.keys("/", "frame-ma")
        page.find("[role=option][aria-selected=true]", "frame-mail")
        page.inspect("search")
        page.keys(Keys.ENTER)
        page.find("h1", "frame-mail")
        page.driver.back()
        self.wait_for_rows(*GUESTS.values())
        for name in ("frame-web", "frame-db"):
            page.keys("j")
            page.find(".name:focus", name)
        page.keys("x")
        page.find(".guest.selected", "frame-db")
        page.keys(Keys.ESCAPE)
        page.gone(".selection")
        page.keys(Keys.ENTER)
        page.find("h1", "frame-db")
        page.keys("?")
        page.find("h1", "Keyboard shortcuts")

    def test_a_bulk_action_reports_each_failure_and_can_be_undone(self) -> None:
        page, user = self.page, "frame-tagger@pve"
        self.log_in_with(user, {700: "PVEVMAdmin", 701: "PVEVMAdmin", 702: "PVEAuditor"})
        self.open_list()
        page.click("[aria-label='Select all']")
        page.press("More", ".selection")
        page.press("Change tags")
        page.fill("[name=addTags]", "blue")
        page.inspect("tag-dialog")
        page.keep_notices()
        page.press("Save")
        page.find(".notice.failed", "frame-mail (702)")
        self.assertEqual([self.tags(vmid) for vmid in GUESTS], [{"frame", "blue"}, {"frame", "blue"}, {"frame"}])
        page.inspect("notices", notices=True)
        page.press("Undo")
        wait_for_api("the old tags", 60, lambda: self.tags(700) == self.tags(701) == {"frame"})
        self.env.rest.put("/access/acl", path="/vms/702", users=user, roles="PVEVMAdmin")
        page.press("Retry")
        wait_for_api("the new tag", 60, lambda: self.tags(702) == {"frame", "blue"})

    def test_start_a_guest_and_follow_a_task(self) -> None:
        page = self.page
        self.addCleanup(self.stop, 700)
        self.open_list()
        page.press("Start: frame-web")
        page.find(f"{ROW} [title=running]", "frame-web")
        page.find(".tree [title=running]", "frame-web")
        self.assertEqual(self.status(700), "running")
        # Without an operating system, the guest ignores this request.
        upid = self.env.rest.post(self.env.path("qemu", 700, "status", "shutdown"), timeout=600)
        page.go("/tasks")
        page.click(f"main a[href='/task/{urllib.parse.quote(upid, safe='!')}']")
        page.find("h1", "Shut down · frame-web (700)")
        page.press("Stop the task")
        page.find("dialog button:focus", "Cancel")
        page.press("Stop the task")
        page.find("main .result.bad")
        page.find(".task-log", "TASK ERROR")
        page.inspect("task")
        page.press("Run again")
        page.press("Shut down", "dialog")
        rest, tasks = self.env.rest, self.env.path("tasks")
        again = page.wait("a second shutdown", lambda: [row["upid"] for row in rest.get(tasks, vmid=700, source="active")
                                                        if row["type"] == "qmshutdown" and row["upid"] != upid])[0]
        rest.delete(f"{tasks}/{urllib.parse.quote(again)}")
        page.find(".notice.failed", "frame-web (700)")
        page.open("/")
        self.open_list()
        page.press("Actions: frame-web")
        page.press("Stop now")
        page.find("dialog", "pulling the plug")
        page.press("Stop now")
        page.find(f"{ROW} [title=stopped]", "frame-web")
        page.go("/tasks")
        page.inspect("tasks")

    def test_the_connection_is_lost_and_comes_back(self) -> None:
        page, env = self.page, self.env
        service = os.path.join(env.node.service_dir, "atoll-api-gateway")
        self.open_list()
        self.addCleanup(lambda: wait_for_api("the gateway", 60, lambda: env.rest.get("/version")))
        self.addCleanup(env.run, "sv", "up", service)
        env.run("sv", "-w", "50", "down", service)
        page.find("[role=alert]", "No connection")
        self.wait_for_rows(*GUESTS.values())
        env.atoll("vm", "set", "701", "--tags", "frame;meanwhile")
        self.addCleanup(env.atoll, "vm", "set", "701", "--tags", "frame")
        env.run("sv", "up", service)
        page.find(f"{ROW} .tag", "meanwhile")
        page.gone("[role=alert]")
        page.find(".connection", "live")
        env.atoll("vm", "set", "701", "--tags", "frame;by-event")
        page.find(f"{ROW} .tag", "by-event")

    def test_a_missing_file_offers_a_reload(self) -> None:
        devtools = self.page.driver.execute_cdp_cmd
        devtools("Network.enable", {})
        self.addCleanup(devtools, "Network.disable", {})
        devtools("Network.setBlockedURLs", {"urls": ["*/assets/keys-*"]})
        self.page.go("/keys")
        self.page.find("button", "Reload the page")
        devtools("Network.setBlockedURLs", {"urls": []})
        self.page.press("Reload the page")
        self.page.find("h1", "Keyboard shortcuts")

    def test_a_user_with_few_rights(self) -> None:
        page = self.page
        self.log_in_with("frame-viewer@pve", {701: "PVEAuditor"})
        page.go("/guests")
        self.wait_for_rows("frame-db")
        self.assertEqual(page.all(".top button", "Create") + page.all(".tabs a", "Pools"), [])
        page.press("Start: frame-db")
        page.find(".notice", "You need VM.PowerMgmt on /vms/701")
        page.press("Actions: frame-db")
        page.find("[role=menuitem][aria-disabled]", "VM.Allocate")
        page.shot("few-rights")
        self.assertEqual(self.status(701), "stopped")

    def test_a_user_changes_the_password(self) -> None:
        page, user = self.page, "frame-changer@pve"
        self.log_in_with(user, {})
        page.go("/me")
        page.press("Change the password")
        page.fill("[name=confirmation-password]", "a long password")
        page.fill("[name=password]", "another long password")
        page.fill("[name=password-again]", "another long passwort")
        page.find(".side-panel .note", "differ")
        page.find("form [type=submit][aria-disabled]")
        page.inspect("own-password")
        page.fill("[name=password-again]", "another long password" + Keys.ENTER)
        page.find(".notice", "Your password was changed")
        page.open("/me/tokens")
        page.find(".empty", "API token")
        self.assertEqual(page.user(), user)
        Rest(self.env.node.url, self.env.ca).login(user, "another long password")

    def test_markup_stays_text(self) -> None:
        page = self.page
        page.go("/me/tokens")
        page.press("Add")
        page.fill("[name=tokenid]", "frame")
        page.fill("[name=comment]", MARKUP)
        page.press("Add", ".side-panel")
        page.find("pre", f"{ADMIN}!frame=")
        self.addCleanup(self.env.rest.delete, f"/access/users/{ADMIN}/token/frame")
        page.find("td", MARKUP)
        page.inspect("me-tokens")
        page.go("/node/" + urllib.parse.quote(MARKUP))
        page.find("h1", MARKUP)
        page.fill(".search input", MARKUP)
        page.find("[role=option]", MARKUP)
        self.assertIsNone(page.run("return document.getElementById('injected')"))

    def test_a_phone_in_korean_and_dark(self) -> None:
        page = self.page
        page.resize(PHONE)
        for item in ("Light or dark", "한국어"):
            page.press(ADMIN)
            page.press(item)
        page.press("게스트", ".bottom-bar")
        page.fill(".guest-bar input", "frame-")
        page.find(ROW, "중지됨")
        page.click("[aria-label=frame-db]")
        self.assertEqual(page.all(".tree"), [])
        self.assertEqual(page.run("return [document.documentElement.lang, document.body.scrollWidth]"), ["ko", PHONE[0]])
        self.assertEqual(page.run("return getComputedStyle(document.documentElement).colorScheme"), "dark")
        page.shot("phone-guests-dark-ko")
        page.axe()
        page.press("더 보기", ".bottom-bar")
        page.press(self.env.name)
        page.find("h1", self.env.name)

    def test_an_old_console_link(self) -> None:
        self.page.open("/?console=kvm&vmid=700&node=elsewhere")
        self.page.find("h1", "frame-web")
        self.assertEqual(self.page.address(), "/guest/700/console")

    def test_datacenter_and_nodes(self) -> None:
        page, node = self.page, f"/node/{self.env.name}"
        page.press("Tasks", ".foot")
        for name, address, text in (("datacenter", "/", "Needs attention"), ("nodes", "/nodes?action=join", "Join token"),
                                    ("node", node, "Load average"), ("node-system", f"{node}/system", "Time zone"),
                                    ("node-tasks", f"{node}/tasks", "Create · frame-web (700)")):
            page.go(address)
            page.find("main", text)
            page.inspect(name)
            self.assertEqual(page.all("[role=alert]"), [], address)
            page.set_setting("footExpanded", False)
