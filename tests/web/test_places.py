#!/usr/bin/python3
"""Follows every tab of the page, opens its forms, and checks the rules of support/page_rules.js on each."""
import json
import os
import pathlib
import re
import sys
import unittest
from collections.abc import Iterator

import support_path  # noqa: F401
from support.browser import DESKTOP, PHONE, Browser
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.paths import BUILD, TOP
from support.rest import ADMIN

VM, CONTAINER = 100, 101
# Values of enums that are also plain words or the usual name of their thing.
PLAIN_WORDS = {"kvm64", "local", "never", "pam", "pve", "running", "stopped"}
COUNT_REQUESTS = """
const plain = fetch;
window.waiting = 0;
window.fetch = (...given) => (waiting++, plain(...given).finally(() => setTimeout(() => waiting--, 20)));
"""
SETTLE = """
const pause = () => new Promise((done) => setTimeout(done, 25));
return (async () => {
    for (let calm = 0; calm < 3; await pause()) {
        const folds = document.querySelectorAll('#content details.form-more:not([open])');
        folds.forEach((fold) => fold.open = true);
        calm = waiting || folds.length || document.querySelector('.skeleton') ? 0 : calm + 1;
    }
})();
"""
TABS = "return [...document.querySelectorAll('.tabs a, .subtabs a')].map((tab) => tab.getAttribute('href'))"
FOLDED = """
document.querySelector('.subtabs button')?.click();
return new Promise((done) => setTimeout(done)).then(() => {
    const links = [...document.querySelectorAll('[role=menu] a')].map((link) => [link.getAttribute('href'), link.innerText]);
    document.body.dispatchEvent(new Event('pointerdown', {bubbles: true}));
    return Object.fromEntries(links);
});
"""
CURRENT = "return [...document.querySelectorAll(':is(.tabs, .subtabs) [aria-current]')].at(-1).getAttribute('href')"
VIEWS_MAX = 40
OPENERS = ".split-main :is(.section-tools > .main, .empty > .main, .settings-list .link, .section-list tr:first-child .link)"
CARDS = "return [...document.querySelectorAll('.type-cards a')].map((card) => card.getAttribute('href'))"
# Consoles are another document, and the firewall of a container has the views of that of a VM.
LEFT_OUT = f"/(console|shell|{CONTAINER}/firewall)$"
TITLES = ("New ", "Put a ", "Take a ", "Register", "Reserve")
TYPES = "form input[type=radio][name=type], form select[name=type] option:not([value=''])"


def api_values() -> list[str]:
    """Returns the values of all enums that do not look like a word of a sentence: they begin with a small letter."""
    forms = json.loads(pathlib.Path(BUILD, "gen", "web", "forms.api.json").read_bytes())
    tables = [method["fields"] for method in forms["methods"].values()] + list(forms["parts"].values())
    values = {value for table in tables for field in table.values() for value in field.get("values", [])}
    return sorted(value for value in values | {"legacy-bios", "efi"} if re.match("[a-z]", value) and value not in PLAIN_WORDS)


def furnish(env: NodeEnv) -> None:
    """Gives the lists something to show."""
    rest = env.rest
    rest.wait(rest.post(env.path("qemu"), vmid=VM, name="webshop", memory=64, scsi0="local:0.004", net0="virtio,bridge=vmbr0"))
    rest.wait(rest.post(env.path("lxc"), vmid=CONTAINER, hostname="wiki", ostype="unmanaged", unprivileged=1,
                        ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"))
    rest.post("/storage", storage="vault", type="dir", path=os.path.join(env.folder, "vault"), content="backup")
    rest.post("/pools", poolid="accounting", comment="The guests of the accounting department")
    rest.put("/pools", poolid="accounting", vms=str(VM), storage="vault")
    rest.post("/access/groups", groupid="administrators")
    rest.post("/cluster/fleets", fleet="shops", count=0, **{"from": CONTAINER})
    rest.post("/cluster/desktops", fleet="office", group="administrators", spares=0, **{"from": CONTAINER})
    rest.post("/cluster/backup", id="nightly", schedule="02:00", storage="vault", all=1, enabled=0)
    rest.post("/cluster/ha/resources", sid=f"vm:{VM}", state="ignored")
    rest.post("/cluster/notifications/matchers", name="on-call", target="mail-to-root", **{
        "match-severity": "warning,error", "match-field": "exact:type=vzdump,fencing", "match-calendar": "mon..fri 9-17"})


class Crawl(unittest.TestCase):
    env: NodeEnv
    page: Browser
    values: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.values = api_values()
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()
        cls.page = Browser(cls.env.node.url)
        cls.addClassCleanup(cls.page.quit)
        cls.page.log_in(ADMIN, cls.env.password)
        cls.page.run(COUNT_REQUESTS)

    def settle(self) -> None:
        """Waits for all requests, and opens all folds."""
        self.page.run(SETTLE)

    def visit(self, address: str) -> None:
        self.page.go(address)
        self.settle()


class NewCluster(Crawl):
    def crawl(self) -> tuple[set[str], dict[str, str]]:
        """Returns the views of the datacenter that are in sight, and the folded ones with their names."""
        found, shown, folded = ["/"], {"/ceph", "/sites"}, {}
        for address in found:
            self.visit(address)
            found += [tab for tab in self.page.run(TABS) if tab not in found]
            shown.add(self.page.run(CURRENT))
            folded |= self.page.run(FOLDED)
        return shown, folded

    def is_found(self, address: str, name: str) -> bool:
        """Tries the first hits of the search for the name."""
        for position in range(1, 5):
            self.page.fill(".search input", name)
            self.page.find("#hits [role=option]", name)
            for hit in self.page.all(f"#hits > :nth-child({position})", name):
                hit.click()
                self.settle()
                if self.page.run(CURRENT) == address:
                    return True
        return False

    def test_it_shows_few_views_and_the_search_finds_the_folded_ones(self) -> None:
        shown, folded = self.crawl()
        self.assertLessEqual(len(shown), VIEWS_MAX, sorted(shown))
        self.assertLessEqual({"/changes", "/access/audit", "/backup-stores", "/backup-stores/s3", "/ha/status"}, shown)
        self.assertLessEqual({"/kubernetes", "/network/fabrics", "/mappings/usb", "/ha/fencing", "/recovery"}, set(folded))
        self.assertEqual([address for address, name in folded.items() if not self.is_found(address, name)], [])

        self.env.rest.post("/cluster/firewall/aliases", name="office", cidr="192.0.2.0/24")
        self.visit("/firewall")
        self.page.find(".subtabs a", "Aliases")
        self.assertEqual(self.page.errors(), [])


class Places(Crawl):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        furnish(cls.env)
        cls.page.find(".tree", "wiki")

    def places(self) -> Iterator[str]:
        """Shows each place that a tab leads to, and those that have no tab."""
        found = ["/", f"/guest/{VM}", f"/guest/{CONTAINER}", f"/node/{self.env.name}", "/storage/local", "/storage/vault",
                 "/pools/accounting", "/ceph", "/me", "/sites", "/keys", "/create/vm", "/create/import", "/create/pve",
                 "/create/plan", "/sites/updates", "/desktops/office", "/kubernetes-versions",
                 *(f"/fleets/{fleet}?action={form}" for fleet in ("shops", "office") for form in ("edit", "update")),
                 *(f"/guest/{VM}/hardware?{form}" for form in ("edit=scsi0", "edit=net0", "add=hostpci")),
                 f"/guest/{CONTAINER}/hardware?add=mp"]
        for address in found:
            self.visit(address)
            tabs = [*self.page.run(TABS), *self.page.run(FOLDED)]
            found += [tab for tab in tabs if tab not in found and not re.search(LEFT_OUT, tab)]
            yield address

    def each(self, selector: str) -> Iterator[str]:
        """Presses or chooses each of the elements in turn."""
        script = """const one = document.querySelectorAll(arguments[0])[arguments[1]];
            if (one?.matches('option')) one.selected = true, one.parentElement.dispatchEvent(new Event('change'));
            else one?.click();
            return one ? one.value || one.innerText || '?' : null;"""
        index = 0
        while name := self.page.run(script, selector, index):
            self.settle()
            yield name
            index += 1

    def violations(self, where: str) -> list[str]:
        return [f"{where}: {text}" for text in self.page.violations(self.values)]

    def check_forms(self) -> Iterator[list[str]]:
        """Opens each form of the place with each of its types, and yields the violations of each."""
        for _ in self.each(OPENERS):
            address = self.page.address()
            yield self.violations(address)
            if "add=" in address and not self.page.text(".side-panel h2").startswith(TITLES):
                yield [f"{address}: the title {self.page.text('.side-panel h2')!r} does not name the new thing"]
            for kind in self.each(TYPES) if "add=" in address else ():
                yield self.violations(f"{address} for {kind}")
            for card in self.page.run(CARDS) if "add=" in address else ():
                self.visit(card)
                yield self.violations(card)

    def test_every_place_and_form_follows_the_rules(self) -> None:
        found, visited, forms = [], [], []
        for address in self.places():
            visited.append(address)
            found += self.violations(address)
            forms += self.check_forms()
        self.page.resize(PHONE)
        self.addCleanup(self.page.resize, DESKTOP)
        for address in visited:
            self.visit(address)
            found += [f"{address} on a phone: {text}" for text in self.page.violations()]
        first = {text.split(": ", 1)[1]: text for text in reversed(sum(forms, found))}
        if first:
            self.fail("\n".join(["", *sorted(first.values())]))
        self.assertEqual(self.page.errors(), [])
        help_table = json.loads(pathlib.Path(TOP, "services/web/pages/help.json").read_bytes())
        # Ceph shows its tabs only once it is set up; test_ceph_setup.py inspects them.
        fixed = {key for key in help_table if ":" not in key and not key.startswith(("/ceph/", "/more", "/create/ct"))}
        self.assertEqual(fixed - set(visited), set())
        self.assertGreater(len(forms), 100)

    def test_the_rules_find_each_kind_of_fault(self) -> None:
        self.visit("/keys")
        self.page.run("""const box = document.querySelector('#content').appendChild(document.createElement('div'));
            box.id = 'faults';
            box.innerHTML = `<p>Administrator</p><nav class=subtabs aria-label=Many>${'<a>Tab</a>'.repeat(11)}</nav>
                <nav class=subtabs><a>Tab</a></nav><nav class=tabs><a>Tab</a></nav><dl><dd>lvmthin</dd></dl>
                <div class=input><label for=x>aw-bits</label></div>
                <select name=system><option>Linux (default)</option><option>linux</option></select>`;
            Object.assign(box.firstChild.style, {width: '40px', overflowWrap: 'anywhere'});""")
        self.addCleanup(self.page.run, "document.querySelector('#faults').remove()")
        self.assertLessEqual({'the word "Administrator" breaks', 'system offers "linux" twice', 'the row "Many" has 11 tabs',
                              "3 rows of tabs", "the API's value \"lvmthin\" stands in a cell",
                              "the API's name \"aw-bits\" is a label"}, set(self.page.violations(self.values)))


if __name__ == "__main__":
    if not os.path.exists(os.path.join(BUILD, "web", "index.html")):
        sys.exit(f"{BUILD} has no web page. Run tools/install-packages.sh web, and build again.")
    guests.make_images(None, None)  # the first time, this needs the network
    isolate("--net")
    unittest.main(verbosity=2, warnings="ignore")
