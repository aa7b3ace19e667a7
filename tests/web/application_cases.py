"""The image, the log and the update of an application. Guest ids 7970 to 7979."""
from support.forms import FormCase
from support.registry import Registry


class Application(FormCase):
    def test_the_summary_finds_a_newer_image_and_the_log_shows_its_start(self) -> None:
        page, registry = self.page, Registry(self.env)
        self.addCleanup(registry.process.terminate)
        self.addCleanup(self.env.run, "umount", "/etc/ssl/certs/ca-certificates.crt")
        self.addCleanup(self.env.rest.put, "/cluster/options", delete="download-allow")

        def publish(version: int) -> str:
            script = f"echo '<b>version {version}</b>'; trap exit TERM; sleep 1000 & wait"
            return registry.publish("shop:1", "busybox", Cmd=["/bin/sh", "-c", script])

        self.env.atoll("ct", "launch", publish(1), "shop", "--vmid", "7970", "--disk-size", "1", "--healthcheck", "true")
        self.addCleanup(self.destroy, "lxc", 7970)
        image = publish(2)
        page.open("/guest/7970")
        for text in (image, "Healthy", "Has a newer image"):
            page.find("dd", text)
        page.inspect("application")
        page.press("Update")
        page.find("p", "takes a snapshot")
        page.inspect("application-update")
        self.submit("Update")
        page.find("dd", "Has no newer image")
        page.go("/guest/7970/log")
        page.wait("both starts", lambda: all(f"<b>version {version}</b>" in page.text() for version in (1, 2)))
        page.inspect("application-log")
