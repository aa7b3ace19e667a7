"""Published ports in the summary of a guest, and the ports of a pool. Guest ids 7850 to 7859."""
from action_base import GuestCase


class Ports(GuestCase):
    def test_a_port_is_published_from_the_summary(self) -> None:
        page = self.page
        self.add_container(7850, "shop", start=False, net0="name=eth0,bridge=vmbr0,ip=dhcp,host-managed=1")
        page.go("/guest/7850")
        page.find(".card", "No port of the node leads to this guest.")
        page.press("Edit published ports")
        page.fill("[name=publish]", "22:22")
        page.click(".card [type=submit]")
        page.find(".card", "the node needs this port for SSH")
        page.fill("[name=publish]", "7850:80")
        page.click(".card [type=submit]")
        page.find(".facts", "Opens when the guest runs")
        self.env.rest.wait(self.env.rest.post(self.env.path("lxc", 7850, "status", "start")))
        page.find(".facts", "Leads to 10.")
        page.inspect("published-ports")

    def test_a_pool_gets_and_loses_its_ports(self) -> None:
        page, rest = self.page, self.env.rest
        rest.post("/pools", poolid="ported")
        self.addCleanup(rest.delete, "/pools", poolid="ported")
        for ports in ("20000-20009", ""):
            page.go("/pools/ported/limits?action=limits")
            page.fill("[name=ports]", ports)
            page.click(".side-panel [type=submit]")
            page.gone(".side-panel")
            page.wait("the ports", lambda ports=ports: rest.get("/pools", poolid="ported")[0].get("ports", "") == ports)
