#!/usr/bin/python3
"""atoll-pam-helper with the machine's PAM modules, and with users in a private copy of /etc."""
import os
import shutil
import subprocess
import unittest

import support_path  # noqa: F401
from support.deploy import supervisor
from support.namespaces import isolate
from support.node import NodeEnv
from support.paths import binary
from support.rest import ApiError, Rest
from support.wait import wait_for

RIGHT, WRONG, FAILED, REFUSED = 0, 1, 2, 4
USER = "atl-anna"
# Starts the helper as config-store does: not as root, and with that service's capability bounding set.
AS_A_SERVICE = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--inh-caps=-all",
                f"--bounding-set=-all,{supervisor.HELPERS['config-store']}")


def run(*command, text=""):
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False, timeout=60)


class Pam(unittest.TestCase):
    def setUp(self):
        self.helper = "/mnt/atoll-pam-helper"
        shutil.copy(binary("atoll-pam-helper"), self.helper)
        os.chmod(self.helper, 0o4755)
        run("userdel", USER)
        self.assertEqual(run("useradd", "--no-create-home", USER).returncode, 0)
        self.assertEqual(run("chpasswd", text=f"{USER}:first horse 1\n").returncode, 0)

    def check(self, password):
        return run(*AS_A_SERVICE, self.helper, USER, text=password).returncode

    def change(self, current, wanted, *before):
        return run(*before, self.helper, "--change", USER, text=f"{current}\0{wanted}").returncode

    def test_a_password_is_checked(self):
        self.assertEqual(self.check("first horse 1"), RIGHT)
        self.assertEqual(self.check("first horse 2"), WRONG)
        self.assertEqual(self.check(""), WRONG)

    def test_a_password_change_needs_the_current_one(self):
        for before in (AS_A_SERVICE, ()):
            with self.subTest(root=not before):
                self.setUp()
                self.assertEqual(self.change("no idea", "second horse 2", *before), WRONG)
                self.assertEqual(self.check("first horse 1"), RIGHT)
                self.assertEqual(self.change("first horse 1", "second horse 2", *before), RIGHT)
                self.assertEqual(self.check("first horse 1"), WRONG)
                self.assertEqual(self.check("second horse 2"), RIGHT)

    def test_a_password_that_the_rules_refuse_changes_nothing(self):
        self.assertEqual(self.change("first horse 1", "x", *AS_A_SERVICE), REFUSED)
        self.assertEqual(self.check("first horse 1"), RIGHT)

    def test_bad_input_changes_nothing(self):
        for text in ("", "first horse 1", "first horse 1\0", "first horse 1\0a second one\0more", "x" * 600):
            with self.subTest(text=text):
                self.assertEqual(run(self.helper, "--change", USER, text=text).returncode, FAILED)
        self.assertEqual(run(self.helper, "--change", text="first horse 1").returncode, FAILED)
        self.assertEqual(self.check("first horse 1"), RIGHT)

    def test_a_change_on_the_node_ends_the_sessions(self) -> None:
        env = NodeEnv()
        self.addCleanup(env.stop)
        env.rest.post("/access/users", userid=f"{USER}@pam")

        def log_in(password: str) -> Rest:
            client = Rest(env.node.url, env.ca)
            client.login(f"{USER}@pam", password)
            return client

        def has_ended(client: Rest) -> bool:
            try:
                client.get("/version")
            except ApiError as error:
                return error.status == 401
            return False
        first = log_in("first horse 1")
        env.run("chpasswd", text_in=f"{USER}:second horse 2\n")
        second = log_in("second horse 2")
        wait_for("the end of the first session", 10, lambda: has_ended(first))
        self.assertFalse(has_ended(second))
        second = log_in(second.put("/access/password", userid=f"{USER}@pam", password="third horse 3",
                                   **{"confirmation-password": "second horse 2", "keep-login": 1}))
        log_in("third horse 3")  # it waits for the comparison of /etc/shadow
        self.assertFalse(has_ended(second))
        env.node.stop_and_wait("config-store", lambda _: None)
        env.run("passwd", "--lock", USER)
        env.node.control("atoll-config-store", "u")
        wait_for("the end of the second session", 30, lambda: has_ended(second))


if __name__ == "__main__":
    # The test changes users in a copy of /etc. The copy and everything else in /mnt disappear with the namespace.
    isolate(setup="mount -t tmpfs tmpfs /mnt; cp -a /etc /mnt/etc; mount --bind /mnt/etc /etc")
    unittest.main(verbosity=2)
