"""A browser case with the steps that tests of forms share."""
import os
from typing import Any

from .browser import BrowserCase
from .deploy import guests


class FormCase(BrowserCase):
    def make_vm(self, vmid: int, **settings: Any) -> None:
        rest = self.env.rest
        rest.wait(rest.post(self.env.path("qemu"), **{"vmid": vmid, "name": f"vm{vmid}", "memory": 64, **settings}))
        self.addCleanup(self.destroy, "qemu", vmid)

    def make_container(self, vmid: int, **settings: Any) -> None:
        rest, template = self.env.rest, f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}"
        rest.wait(rest.post(self.env.path("lxc"), vmid=vmid, ostemplate=template, ostype="unmanaged", unprivileged=1,
                            **settings))
        self.addCleanup(self.destroy, "lxc", vmid)

    def destroy(self, kind: str, vmid: int) -> None:
        rest = self.env.rest
        if rest.get(self.env.path(kind, vmid, "status", "current"))["status"] != "stopped":
            rest.wait(rest.post(self.env.path(kind, vmid, "status", "stop")))
        rest.wait(rest.delete(self.env.path(kind, vmid), purge=1))

    def config(self, vmid: int, kind: str = "qemu") -> dict[str, Any]:
        return {key: value for key, value in self.env.rest.get(self.env.path(kind, vmid, "config")).items() if key != "digest"}

    def submit(self, verb: str = "Save") -> None:
        self.page.press(verb, "form")
        self.page.gone("#content form")

    def act_on(self, row: str, action: str) -> None:
        self.page.press(f"Actions for {row}")
        self.page.press(action)
