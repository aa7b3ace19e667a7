"""Servers that receive notifications on the loopback interface of a node. As a program, this file is those servers."""
import hmac
import json
import socket
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

HTTP, SILENT, SMTP_STARTTLS, SMTP_PLAIN, SMTP_EXCHANGE, SMTP_CRAM = 8080, 8081, 587, 25, 2525, 2526


def read_inbox(folder: str, path: str) -> list[dict[str, Any]]:
    """Returns what arrived at a path, or by "smtp"."""
    file = Path(folder, "inbox")
    entries = [json.loads(line) for line in file.read_text().split("\n")[:-1]] if file.exists() else []
    return [entry for entry in entries if entry["path"].startswith(path)]


def record(**entry: Any) -> None:
    with Path(sys.argv[1], "inbox").open("a") as out:
        out.write(json.dumps(entry) + "\n")


class Webhook(BaseHTTPRequestHandler):
    """A file "refuse-NAME" in the folder makes the path /NAME fail. A body with the word "oversized" is too large."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        refuses = Path(sys.argv[1], "refuse-" + self.path[1:20].split("/")[0]).exists()
        status = 503 if refuses else 413 if "oversized" in body else 200
        if status == 200:
            record(path=self.path, headers=dict(self.headers), body=body)
        self.send_response(status)
        self.end_headers()


class Mailbox:
    async def handle_DATA(self, _server: Any, _session: Any, envelope: Any) -> str:
        record(path="smtp", to=envelope.rcpt_tos, body=envelope.content.decode())
        return "250 OK"


class Exchange(Mailbox):
    """Offers GSSAPI, NTLM and LOGIN. Only the last works."""

    async def auth_GSSAPI(self, _server: Any, _words: list[str]) -> bool:
        return False

    auth_NTLM = auth_GSSAPI


class Challenger(Mailbox):
    """Offers only CRAM-MD5."""

    async def auth_CRAM__MD5(self, server: Any, _words: list[str]) -> Any:
        from aiosmtpd.smtp import AuthResult  # type: ignore[import]
        answer = await server.challenge_auth("<1@mail>")
        return AuthResult(success=answer == b"ann " + hmac.new(b"sword fish#", b"<1@mail>", "md5").hexdigest().encode())


def serve() -> None:
    from aiosmtpd.controller import Controller  # type: ignore[import]
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(f"{sys.argv[1]}/mail.pem", f"{sys.argv[1]}/mail.key")
    Controller(Mailbox(), "127.0.0.1", SMTP_STARTTLS, server_hostname="mail", tls_context=context, auth_required=True,
               auth_callback=lambda _, user, password: (user, password) == (b"ann", b"sword fish#")).start()
    Controller(Mailbox(), "127.0.0.1", SMTP_PLAIN, server_hostname="mail").start()
    login = {"server_hostname": "mail", "tls_context": context, "auth_required": True}
    Controller(Exchange(), "127.0.0.1", SMTP_EXCHANGE, auth_exclude_mechanism=["PLAIN"], **login,
               auth_callback=lambda _, user, password: (user, password) == (b"ann@corp.example", b"sword fish#")).start()
    Controller(Challenger(), "127.0.0.1", SMTP_CRAM, auth_exclude_mechanism=["PLAIN", "LOGIN"], **login).start()
    with socket.create_server(("127.0.0.1", SILENT)), ThreadingHTTPServer(("127.0.0.1", HTTP), Webhook) as server:
        print("ready", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    serve()
