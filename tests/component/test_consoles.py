#!/usr/bin/python3
"""Consoles of a VM, a container and the node: through WebSockets, SPICE and the command line."""
import contextlib
import os
import signal
import socket
import ssl
import struct
import subprocess
import termios
import time
import unittest
import urllib.parse
import urllib.request
from typing import Any

import support_path  # noqa: F401
import websocket
from support import h2_client as h2
from support import spice
from support.console import Command, Connection, Screen, Terminal, make_echo_vm, socket_path
from support.node import NodeEnv
from support.paths import binary
from support.rest import ApiError, Rest
from support.wait import wait_for, wait_for_api


class Consoles(unittest.TestCase):
    env: NodeEnv
    rest: Rest
    vm: str
    ct: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.rest, cls.vm, cls.ct = cls.env.rest, cls.env.path("qemu", 100), cls.env.path("lxc", 101)
        cls.env.set_up_storage()
        cls.env.make_ct(101, cmode="shell")
        make_echo_vm(cls.env, 100, vga="qxl")

    def refused(self, status: int, text: str, call: Any, *path: str, **params: Any) -> None:
        with self.assertRaisesRegex(ApiError, text) as caught:
            call(*path, **params)
        self.assertEqual(caught.exception.status, status)

    def test_keys_reach_the_vm_through_vnc_and_sendkey(self) -> None:
        with Terminal(self.rest, self.vm) as serial:
            serial.type("serial")
            serial.expect("serial")
            for word, params in (("one", {}), ("two", {"generate-password": 1})):
                session = self.rest.post(self.vm + "/vncproxy", websocket=1, **params)
                with Screen(self.rest, self.vm, session) as screen:
                    self.assertTrue(screen.log_in(session["password"] if params else session["ticket"]))
                    self.assertIn("atoll-100", screen.start())
                    screen.type(word)
                    serial.expect(word)
                self.assertEqual(self.rest.wait(session["upid"]), "OK")
            self.rest.put(self.vm + "/sendkey", key="shift-q")
            serial.expect("Q")
            with Terminal(self.rest, self.vm) as second:
                self.assertIn(b"in use by another console", second.read_to_end())
        for key in ("nokey", "a\nquit", "a 5000"):
            self.refused(400, "key", self.rest.put, self.vm + "/sendkey", key=key)

    def test_a_wrong_password_or_login_line_ends_the_session(self) -> None:
        with Screen(self.rest, self.vm, self.rest.post(self.vm + "/vncproxy")) as screen:
            self.assertFalse(screen.log_in("12345678"))
            self.assertNotIn(b"atoll-100", screen.read_to_end())
        session = self.rest.post(self.ct + "/termproxy")
        with Connection(self.rest, self.ct, session) as terminal:
            terminal.socket.send(f"root@pam:{session['ticket']}\n")
            self.assertEqual(terminal.read_to_end(), b"")

    def test_a_ticket_is_bound_to_user_path_and_port_and_works_once(self) -> None:
        value = self.rest.post("/access/users/admin@pve/token/other", privsep=0)["value"]
        other = Rest(self.env.node.url, self.env.ca, f"admin@pve!other={value}")
        session = self.rest.post(self.ct + "/termproxy")
        self.assertEqual(self.rest.get(socket_path(self.ct, session)), {"port": str(session["port"])})
        check = {"authid": session["user"], "path": "/vms/101", "privs": "VM.Console", "vncticket": session["ticket"]}
        self.rest.post("/access/vncticket", **check)
        self.refused(401, "invalid PVEVNC", self.rest.post, "/access/vncticket", **{**check, "path": "/vms/100"})
        self.refused(401, "invalid PVEVNC", other.get, socket_path(self.ct, session))
        self.refused(401, "invalid PVEVNC", self.rest.get, socket_path(self.env.path(), session))
        self.refused(401, "invalid PVEVNC", self.rest.get, socket_path(self.ct, {**session, "port": 5999}))
        with Terminal(self.rest, self.ct, session), self.assertRaisesRegex(websocket.WebSocketBadStatusException, "401"):
            Connection(self.rest, self.ct, session)

    def test_a_missing_source_is_reported(self) -> None:
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=102, memory=16))
        self.refused(500, "VM 102 not running", self.rest.post, self.env.path("qemu", 102, "vncproxy"))
        self.refused(500, "serial2=socket", self.rest.post, self.vm + "/termproxy", serial="serial2")
        value = self.rest.post("/access/users/admin@pve/token/operator")["value"]
        self.rest.put("/access/acl", path="/", tokens="admin@pve!operator", roles="PVESysAdmin")
        operator = Rest(self.env.node.url, self.env.ca, f"admin@pve!operator={value}")
        self.refused(403, "Sys.Modify", operator.post, self.env.path("termproxy"), cmd="upgrade")

    def test_a_vm_that_was_started_without_spice_is_told_to_restart(self) -> None:
        """Older releases started a VM with vga=qxl without a SPICE server."""
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=105, memory=16))
        self.rest.wait(self.rest.post(self.env.path("qemu", 105, "status", "start")))
        self.addCleanup(lambda: self.rest.wait(self.rest.post(self.env.path("qemu", 105, "status", "stop"))))
        file = f"nodes/{self.env.name}/qemu-server/105.conf"
        content = ("vga: qxl\n" + self.env.atoll("store", "show", file).stdout).encode()
        self.env.atoll("store", "transact", "--operation", f"kind=put,path={file},content={content.hex()}")
        wait_for("the new setting", 60, lambda: "vga" in self.rest.get(self.env.path("qemu", 105, "config")))
        self.refused(500, "stop VM 105 and start it again", self.rest.post, self.env.path("qemu", 105, "spiceproxy"))

    def test_a_terminal_resizes_slows_down_and_survives_the_agent(self) -> None:
        with Terminal(self.rest, self.ct) as terminal:
            terminal.expect("# ")
            terminal.socket.send("1:132:43:2")
            terminal.type("until [ \"$(stty size)\" = '43 132' ]; do sleep 0.1; done; echo $(hostname)-$((6 * 7))\n")
            terminal.expect("-42")
            terminal.type("stty raw -echo; echo go$((1 + 1)); sleep 1; head -c 2000000 | wc -c; stty sane\n")
            terminal.expect("go2")
            terminal.type("x" * 2_000_000)  # more than all buffers hold
            terminal.expect("2000000")
            self.env.wait_restarted(self.env.kill("compute-agent"), 60)
            terminal.type("seq 200000; echo end$((1 + 1)); exit\n")
            lines = terminal.expect("end2").split()
            self.assertTrue(lines[-200001:-1] == [str(number) for number in range(1, 200001)])
            terminal.read_to_end()
        self.assertEqual(wait_for_api("the task", 60, lambda: self.rest.wait(terminal.session["upid"])), "OK")

    def test_open_consoles_delay_no_task_and_end_with_their_task(self) -> None:
        with contextlib.ExitStack() as stack:
            terminals = [stack.enter_context(Terminal(self.rest, self.ct)) for _ in range(9)]
            self.env.make_ct(103, cmode="console")
            with Terminal(self.rest, self.env.path("lxc", 103)) as console:
                console.socket.settimeout(1)

                def answers() -> bool:
                    console.type("echo con$((6 * 7))\n")
                    while b"con42" not in console.unread:
                        self.assertTrue(console.receive(), console.unread)
                    return True
                wait_for("the shell on the console", 60, answers, 0, ignore=(websocket.WebSocketTimeoutException,))
                console.socket.settimeout(60)
                self.rest.wait(self.rest.post(self.env.path("lxc", 103, "status", "stop")))
                console.read_to_end()
            self.rest.delete(self.env.path("tasks", urllib.parse.quote(terminals[0].session["upid"], safe="")))
            terminals[0].read_to_end()

    def test_a_node_shell_over_http2_asks_others_than_root_to_log_in(self) -> None:
        session = self.rest.post(self.env.path("termproxy"))
        client = h2.H2Client(self.env, timeout=60, address=(self.env.node.address, self.env.node.port))
        self.addCleanup(client.close)
        client.wait(h2.SETTINGS, 0)
        client.send(h2.HEADERS, h2.END_HEADERS, 1, h2.request_block(
            "CONNECT", "/api2/json" + socket_path(self.env.path(), session), (":protocol", "websocket"),
            ("sec-websocket-version", "13"), ("authorization", f"PVEAPIToken={self.env.token}")))
        line = f"{session['user']}:{session['ticket']}\n".encode()
        client.send(h2.DATA, 0, 1, struct.pack(">BBH4x", 0x82, 0xfe, len(line)) + line)  # before the answer
        output = b""
        for wanted, frame in ((b"login: ", b"\x88\x80" + bytes(4)), (b"\x88\x02\x03\xe8", b"")):
            while wanted not in output:
                data = client.wait(h2.DATA, 1)
                assert data is not None, output
                output += data[3]
            client.send(h2.DATA, 0, 1, frame)
        self.assertEqual(self.rest.wait(session["upid"]), "OK")

    def test_the_command_line(self) -> None:
        def run(program: str, *words: str, text: str) -> str:
            settings = [f"ATOLL_RUN_DIR={self.env.node.run_dir}", f"ATOLL_TOKEN={self.env.token}",
                        f"ATOLL_CACERT={self.env.ca}"]
            done = self.env.run("env", *settings, binary(program), *words, text_in=text, check=False, timeout=120)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return done.stdout
        script = "echo user$(id -u); exit\n"
        self.assertIn("user0", run("pct", "enter", "101", text=script))
        self.assertIn("user0", run("atoll", "node", "shell", self.env.name, text=script))
        for words in (("qm", "terminal", "100"), ("atoll", "vm", "console", "100", "--host", self.env.node.url)):
            wait_for("the echo", 90, lambda w=words: "hello" in run(*w, text="hello"))  # it leaves when the VM is quiet

    def command(self, *words: str) -> Command:
        return Command(self.env.node.enter("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", binary("atoll"), *words))

    def test_the_command_line_on_a_terminal(self) -> None:
        with self.command("ct", "console", "101") as command:
            command.expect("# ")
            self.assertFalse(command.settings()[3] & (termios.ICANON | termios.ECHO | termios.ISIG))
            command.type("stty size\r")
            command.expect("30 90")
            command.resize(132, 43)
            command.type("until [ \"$(stty size)\" = '43 132' ]; do sleep 0.1; done; sh -c 'echo go$((1 + 1)); exec cat'\r")
            command.expect("go2")
            command.type("\x03")  # Ctrl+C ends cat, and not the command
            command.expect("# ")
            command.type("\x1d")
            self.assertEqual(command.process.wait(60), 0)
            self.assertEqual(command.settings(), command.settings_before)

    def test_a_console_that_cannot_open_fails(self) -> None:
        self.env.make_ct(108, tty=0)
        with self.command("ct", "console", "108") as command:
            command.expect("cannot open the container's terminal")
            self.assertEqual(command.process.wait(60), 1)

    def test_the_default_terminal_of_a_container_is_its_first_free_tty(self) -> None:
        self.env.make_ct(104)
        with self.command("ct", "console", "104") as first:
            def runs_on(command: Command, name: str) -> bool:
                command.type("echo on-$(tty)\r")
                return any(command.has_shown(name) for _ in range(5))
            wait_for("a shell on tty1", 60, lambda: runs_on(first, "tty1\r"))
            with self.command("ct", "console", "104") as second:
                wait_for("a shell on tty2", 60, lambda: runs_on(second, "tty2\r"))

    def test_the_included_template_asks_for_its_root_password(self) -> None:
        self.env.make_ct(112, password="a long password")
        with Terminal(self.rest, self.env.path("lxc", 112)) as terminal:
            for prompt, answer in (("login: ", "root"), ("Password: ", "a long password"), ("# ", "echo is$((6 * 7))")):
                terminal.expect(prompt)
                terminal.type(answer + "\r")
            terminal.expect("is42")

    def test_files_that_a_container_has_read_do_not_count_as_its_memory(self) -> None:
        self.env.make_ct(113, cmode="shell", memory=256)
        with Terminal(self.rest, self.env.path("lxc", 113)) as shell:
            shell.expect("# ")
            shell.type("dd if=/dev/zero of=/big bs=1M count=64 conv=fsync; cat /big /big /big | wc -c\r")
            shell.expect(str(3 * 64 << 20))
        time.sleep(2)  # the agent keeps a sample that long
        self.assertLess(self.rest.get(self.env.path("lxc", 113, "status", "current"))["mem"], 16 << 20)

    def test_vnc_shows_the_terminal_of_a_container_and_of_the_node(self) -> None:
        session = self.rest.post(self.ct + "/vncproxy", width=640, height=320)
        with Screen(self.rest, self.ct, session) as screen:
            self.assertTrue(screen.log_in(session["ticket"]))
            screen.start()
            self.assertEqual((screen.width, screen.height), (640, 320))
            wait_for("the prompt", 60, lambda: screen.count(b"\xf0\xf0\xf0") > 8 * 16, 0)  # more than the cursor
            screen.type("[ \"$(stty size)\" = '20 80' ] && printf '\\033[48;2;1;2;3m   \\033[m\\n'\n")
            wait_for("three colored cells", 60, lambda: screen.count(b"\3\2\1") == 3 * 8 * 16, 0)
            screen.type("exit\n")
            screen.read_to_end()
        self.assertEqual(self.rest.wait(session["upid"]), "OK")
        session = self.rest.post(self.env.path("vncshell"))
        with Screen(self.rest, self.env.path(), session) as screen:
            self.assertTrue(screen.log_in(session["ticket"]))
            screen.start()
            wait_for("the login prompt", 60, lambda: screen.count(b"\xf0\xf0\xf0") > 8 * 16, 0)
        self.assertEqual(self.rest.wait(session["upid"]), "OK")
        self.refused(400, "width", self.rest.post, self.ct + "/vncproxy", width=8)

    def test_spice_shows_the_terminal_of_a_container_and_of_the_node(self) -> None:
        stroke = bytes(4) + b"\xf0\xf0\xf0\0" + bytes(4)  # of a letter of the prompt; the cursor is wider
        with spice.Viewer(self.rest.post(self.ct + "/spiceproxy")) as viewer:
            viewer.expect(stroke)
            viewer.type("printf '\\033[48;2;1;2;3m   \\033[m\\n'\n")
            viewer.expect(b"\3\2\1\0" * 3 * 8)
        with spice.Viewer(self.rest.post(self.env.path("spiceshell"))) as viewer:
            viewer.expect(stroke)
        settings = {**self.rest.post(self.ct + "/spiceproxy"), "password": "wrong"}
        with contextlib.closing(spice.Channel(settings, spice.MAIN)) as channel:
            self.assertEqual(channel.error, 7)  # permission denied
        for kind, vmid in (("spiceproxy", {"vmid": 101}), ("spiceshell", {})):
            for task in self.rest.get(self.env.path("tasks"), typefilter=kind, source="all", **vmid):
                self.assertEqual(self.rest.wait(task["upid"]), "OK")

    def test_a_session_ends_with_its_credential(self) -> None:
        names = ("stays", "leaves", "disabled", "demoted")
        with contextlib.ExitStack() as stack:
            clients, terminals = {}, {}
            for name in names:
                self.rest.post("/access/users", userid=f"{name}@pve", password="a long password")
                self.rest.put("/access/acl", path="/vms/101", users=f"{name}@pve", roles="PVEVMUser")
                clients[name] = Rest(self.env.node.url, self.env.ca)
                clients[name].login(f"{name}@pve", "a long password")
            value = self.rest.post("/access/users/stays@pve/token/old", privsep=0)["value"]
            clients["token"] = Rest(self.env.node.url, self.env.ca, f"stays@pve!old={value}")
            for name, client in clients.items():
                terminals[name] = stack.enter_context(Terminal(client, self.ct))
                terminals[name].expect("# ")
            self.env.wait_restarted(self.env.kill("compute-agent"), 60)
            clients["leaves"].delete("/access/ticket")
            self.rest.put("/access/users/disabled@pve", enable=0)
            self.rest.put("/access/acl", path="/vms/101", users="demoted@pve", roles="PVEVMUser", delete=1)
            self.rest.delete("/access/users/stays@pve/token/old")
            for name in (*names[1:], "token"):
                terminals[name].read_to_end()
            terminals["stays"].type("echo still$((6 * 7))\n")
            terminals["stays"].expect("still42")
        wait_for_api("the agent", 60, lambda: self.rest.get(self.ct + "/status/current"))

    def test_remote_viewer_connects_through_the_proxy(self) -> None:
        request = urllib.request.Request(f"{self.env.node.url}/api2/spiceconfig{self.vm}/spiceproxy", data=b"",
                                         headers={"Authorization": f"PVEAPIToken={self.env.token}"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
            context=ssl.create_default_context(cafile=self.env.ca)))
        path = os.path.join(self.env.folder, "vm.vv")
        with opener.open(request, timeout=60) as answer, open(path, "wb") as file:
            file.write(answer.read())
        environment = {"PATH": os.environ["PATH"], "HOME": self.env.folder, "TMPDIR": self.env.folder, "NO_AT_BRIDGE": "1",
                       "DBUS_SESSION_BUS_ADDRESS": "disabled:"}
        with subprocess.Popen(["xvfb-run", "-a", "remote-viewer", "--spice-disable-audio", "--spice-disable-usbredir", path],
                              env=environment, start_new_session=True) as viewer:
            try:
                wait_for("the channels of the viewer", 90,
                         lambda: "channel name: display" in self.rest.post(self.vm + "/monitor", command="info spice"))
            finally:
                os.killpg(viewer.pid, signal.SIGTERM)
        self.assertIn("auth: spice", self.rest.post(self.vm + "/monitor", command="info spice"))
        self.assertNotIn("qemu", self.env.run("ss", "-Hltnp").stdout)
        with socket.create_connection((self.env.node.address, 3128), timeout=60) as proxy:
            proxy.sendall(f"CONNECT spice-{'0' * 48}.{self.env.name.encode().hex()}:61000 HTTP/1.0\r\n\r\n".encode())
            self.assertIn(b" 401 ", proxy.recv(100))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
