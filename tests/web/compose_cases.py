"""The form for a Compose file."""
from support.forms import FormCase
from support.registry import Registry


class Compose(FormCase):
    def test_a_pasted_file_is_refused_with_its_line_and_then_applied_after_its_preview(self) -> None:
        page, rest, registry = self.page, self.env.rest, Registry(self.env)
        self.addCleanup(registry.process.terminate)
        self.addCleanup(self.env.run, "umount", "/etc/ssl/certs/ca-certificates.crt")
        self.addCleanup(rest.put, "/cluster/options", delete="download-allow")
        image = registry.publish("notes:1", "busybox", Cmd=["/bin/sh", "-c", "trap exit TERM; sleep 1000 & wait"])
        text = f"services:\n  notes:\n    image: {image}\n    volumes: [./data:/data]\n    user: ${{WHO}}\n"
        page.open("/create/compose")
        page.keep_notices()
        page.fill("[name=name]", "pasted")
        page.fill("[name=file]", text + "    privileged: true\n")
        page.fill("[name=dotenv]", "WHO=1000")
        page.inspect("compose")
        page.press("Preview")
        page.find("dialog", "line 6: privileged")
        page.press("Cancel", "dialog")

        page.fill("[name=file]", text)
        page.press("Preview")
        self.assertIn("notes gets a new volume for ./data", page.read_preview())
        page.inspect("compose-preview")
        page.agree("Apply")
        page.find(".notice", "The services match the file", 180)
        guest, = rest.get("/pools", poolid="pasted")[0]["members"]
        config = self.config(guest["vmid"], "lxc")
        network = config["net0"].split("bridge=")[1].split(",")[0]
        self.destroy("lxc", guest["vmid"])
        rest.delete("/pools", poolid="pasted")
        rest.wait(rest.delete(f"/cluster/sdn/networks/{network}"))
        self.assertEqual(config["user"], "1000")
