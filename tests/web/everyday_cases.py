"""Everyday tasks of an administrator, by clicks and keys. Guest ids 7900 to 7909."""
import os

from selenium.webdriver.common.keys import Keys
from support.forms import FormCase

HITS = "#hits [role=option]"
CHOSEN = HITS + "[aria-selected=true]"
BOXES = "return [...document.querySelectorAll(arguments[0])].map((one) => one.getBoundingClientRect().toJSON())"


class Everyday(FormCase):
    def search(self, text: str, hit: str, selector: str = HITS) -> None:
        self.page.fill(".search input", text)
        self.page.find(selector, hit)

    def test_a_new_user_gets_a_realm_and_a_role_in_one_form(self) -> None:
        page, rest = self.page, self.env.rest
        self.make_vm(7900, name="kims")
        page.go("/access/users")
        page.press("Add", "#content")
        page.find(".side-panel h2", "New user")
        page.fill("[name=userid]", "kim")
        page.choose("[name=realm]", "pam")
        page.gone("[name=password]")
        page.choose("[name=realm]", "pve")
        page.fill("[name=password]", "a long password")
        page.choose("[name=role]", "PVEVMUser")
        page.find("form [type=submit][aria-disabled]")
        page.choose("[name=path]", "/vms/7900")
        page.inspect("new-user")
        self.submit("Add")
        self.addCleanup(rest.delete, "/access/users/kim@pve")
        page.find(".notice", "User kim@pve added")
        self.assertIn(("/vms/7900", "kim@pve", "PVEVMUser"),
                      [(row["path"], row["ugid"], row["roleid"]) for row in rest.get("/access/acl")])
        page.log_in("kim@pve", "a long password")
        page.find("#content", "kims")
        self.search("proxy", "Guests that match")
        self.assertEqual(page.all(HITS, "Settings"), [])

    def test_a_storage_is_chosen_from_cards_and_shows_its_use_and_health(self) -> None:
        page, rest = self.page, self.env.rest
        rest.post("/storage", storage="unplugged", type="dir", path=os.path.join(self.env.folder, "disk"), is_mountpoint=1,
                  disable=1)
        self.addCleanup(rest.delete, "/storage/unplugged", force=1)
        page.go("/storage")
        page.press("Add", "#content")
        page.find("[data-type=nfs]", "file server")
        self.assertEqual([title.text for title in page.all(".side-panel h3")], ["Local", "Shared", "Backup and import"])
        page.inspect("storage-cards")
        page.click("[data-type=nfs]")
        page.find("[name=export]")
        page.inspect("storage-nfs")
        page.press("Choose another type")
        page.click("[data-type=dir]")
        page.fill("[name=storage]", "data")
        page.fill("[name=path]", os.path.join(self.env.folder, "data"))
        self.submit("Add")
        self.addCleanup(rest.delete, "/storage/data", force=1)
        page.find(".notice", "Storage data added")
        page.find("tr:has([href='/storage/data']):has(.meter)", "iB")
        page.find("tr:has([href='/storage/unplugged'])", "Disabled")
        rest.put("/storage/unplugged", disable=0)
        page.find("tr:has([href='/storage/unplugged']):has(.bad)", "No such file")
        page.inspect("storage-list")

    def test_a_full_storage_is_marked_everywhere(self) -> None:
        page, env = self.page, self.env
        folder = os.path.join(env.folder, "brim")
        env.run("sh", "-c", f"mkdir {folder} && mount -t tmpfs -o size=8M none {folder}")
        self.addCleanup(env.run, "umount", "-l", folder)
        env.rest.post("/storage", storage="brim", type="dir", path=folder, content="iso")
        self.addCleanup(env.rest.delete, "/storage/brim")
        env.run("fallocate", "-l", "8M", f"{folder}/filler")
        page.go("/storage")
        page.find("tr:has([href='/storage/brim']) .bad", "Full")
        page.find("[href^='/storage/brim?node='] .badge.bad", "Full")
        page.inspect("storage-full-list")
        page.go("/storage/brim")
        page.find("td .badge.bad", "Full")
        page.inspect("storage-full")
        env.run("rm", f"{folder}/filler")
        page.gone(".badge.bad")

    def test_a_backup_job_has_a_name_that_says_what_it_does(self) -> None:
        page, rest = self.page, self.env.rest
        rest.post("/storage", storage="safe", type="dir", path=os.path.join(self.env.folder, "safe"), content="backup")
        self.addCleanup(rest.delete, "/storage/safe", force=1)
        self.addCleanup(lambda: [rest.delete(f"/cluster/backup/{job['id']}") for job in rest.get("/cluster/backup")])
        page.open("/backup-jobs")
        page.find(".empty", "No backup jobs yet")
        self.assertEqual(page.all(".section-filter"), [])
        page.inspect("empty-list")
        page.press("Add", ".empty")
        page.choose("[name=storage]", "safe")
        self.assertEqual(page.all("[name=storage] option[value='']"), [])
        page.choose("[name=schedule]", "monthly")
        page.inspect("new-backup-job")
        self.submit("Add")
        page.find(".notice", "Backup job all-to-safe added")
        job = rest.get("/cluster/backup/all-to-safe")
        self.assertEqual((job["all"], job["prune-backups"]), (1, {"keep-daily": 7, "keep-weekly": 4}))
        page.press("Add", ".section-tools")
        page.choose("[name=storage]", "safe")
        self.assertEqual(page.find("[name=retention]").get_attribute("value"), "")  # it would prune for the first job too
        rest.post("/cluster/backup", storage="safe", schedule="yearly", all=1)
        page.find("td", "All guests to safe")

    def test_a_notification_rule_is_ticked_and_read_in_words(self) -> None:
        page, rule = self.page, "/cluster/notifications/matchers/night"
        page.press("Settings", ".tabs")
        page.press("Notification rules", ".subtabs")
        page.press("Add", "#content")
        page.fill("[name=name]", "night")
        for label in ("mail-to-root", "Error", "Backups", "Fencing"):
            page.click("form label", label)
        page.fill("[name=match-calendar]", "sat,sun")
        page.inspect("new-notification-rule")
        self.submit("Add")
        self.addCleanup(self.env.rest.delete, rule)
        self.assertEqual(self.env.rest.get(rule)["match-field"], ["exact:type=vzdump,fencing"])
        for words in ("Severity: Error", "Event: Backups, Fencing", "Time: Saturday, Sunday"):
            page.find("td", words)
        page.inspect("notification-rules")

    def test_the_search_knows_the_words_of_administrators(self) -> None:
        page, node = self.page, self.env.name
        self.make_vm(7901, name="ledger", description="Ask Minji before a restart", **{"display-name": "회계 서버"})
        for text, hit in (("totp", "Second factors"), ("2fa", "Second factors"), ("ldap", "Realms"),
                          ("nfs", "New storage: NFS"), ("zfs", "New storage: ZFS"), ("vlan", "Zones"),
                          ("sdn", "Network"), ("smart", "Disks"),
                          ("syslog", "Journal"), ("apt", "Updates"), ("mail", "Notifications"), ("proxy", "HTTP proxy"),
                          ("password", "My account"), ("language", "Language"), ("join", "Nodes"),
                          ("download-allow", "Local addresses"), ("ledger onboot", "Start with the node"),
                          ("회계", "회계 서버"), ("minji", "Ask Minji")):
            self.search(text, hit)
        for text, hit in (("restore", "Restore from"), ("undo", "Undo a change"), ("snapshot", "Take a snapshot"),
                          ("vmotion", "Migrate"), ("backpu", "backup"), ("legder", "회계 서버"), ("s3", "S3")):
            self.search(text, hit, CHOSEN)
        self.search("vlan", "Manual")
        page.inspect("search-words")
        self.search("proxy", "HTTP proxy", CHOSEN)
        page.keys(Keys.ENTER)
        page.find(".side-panel [name=http_proxy]")
        self.search(f"reboot {node}", "Restart the node", CHOSEN)
        page.keys(Keys.ENTER)
        page.find("dialog", node)
        page.press("Cancel")
        page.set_setting("language", "ko")
        for text, hit in (("비밀번호", "내 계정"), ("2fa", "2단계 인증"), ("재부팅", node), ("users", "사용자")):
            self.search(text, hit)

    def test_moved_places_keep_their_addresses(self) -> None:
        for address, first, second in (("/pools", "Guests", "Pools"), ("/mappings/dir", "Nodes", "Folder mappings"),
                                       ("/access/event-keys", "Settings", "Event keys"),
                                       ("/notifications", "Settings", "Notifications"),
                                       ("/replication", "Backup & replication", "Replication"),
                                       ("/ha", "Nodes & HA", "High availability"), ("/tasks", "Activity", "Tasks"),
                                       ("/changes", "Activity", "Changes"), ("/access/audit", "Activity", "Audit log"),
                                       ("/log", "Activity", "Cluster log"),
                                       ("/notifications/deliveries", "Activity", "Deliveries")):
            self.page.go(address)
            self.page.find(".tabs [aria-current]", first)
            self.page.find(".subtabs [aria-current]", second)
        self.page.go("/guests")
        self.page.find(".subtabs", "Pools")
        self.page.inspect("guests-and-pools")
        self.page.press("Create", ".top")
        self.page.press("New fleet")
        self.page.find(".side-panel [name=fleet]")

    def test_filters_take_one_row_and_the_button_of_a_long_panel_is_in_sight(self) -> None:
        page = self.page
        page.go(f"/node/{self.env.name}/journal")
        page.find(".filters")
        boxes = page.run(BOXES, ".filters > *")
        self.assertLess(max(box["top"] for box in boxes), min(box["bottom"] for box in boxes))
        page.shot("journal")
        page.go("/access/realms?add=1")
        page.click("summary", "Advanced")
        page.find("[name=group_dn]")
        self.assertLess(page.run(BOXES, "form [type=submit]")[0]["bottom"], page.run(BOXES, ".foot")[0]["top"])
        page.inspect("long-panel")

    def test_the_tree_is_one_stop_and_keys_work_in_korean(self) -> None:
        page = self.page
        self.make_vm(7902, name="keyed")
        page.go("/guests?q=keyed")
        page.find(".tree a", "keyed")
        page.run("document.querySelector('.tree > a:last-of-type').focus()")
        page.keys(Keys.TAB, Keys.ARROW_LEFT)
        page.gone(".tree a", "keyed")
        page.keys(Keys.ARROW_RIGHT)
        page.find(".tree a", "keyed")
        page.keys(Keys.END)
        page.find(".tree .member:last-child a:focus")
        page.keys(Keys.TAB)
        page.find("#content :focus")
        page.driver.execute_cdp_cmd("Input.dispatchKeyEvent", {"type": "rawKeyDown", "key": "ㅓ", "code": "KeyJ"})
        page.find("#content .name:focus", "keyed")
        page.keys(Keys.ENTER)
        page.find("h1:focus", "keyed")
