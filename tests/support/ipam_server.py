#!/usr/bin/python3
"""ipam_server.py ADDRESS PORT TOKEN: the parts of NetBox (/api/) and phpIPAM (/api/app/) that hold subnets and addresses,
as their API references describe them. GET /dump shows the content. The pages of NetBox have two entries."""
import ipaddress
import itertools
import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

Row = dict[str, Any]
Answer = tuple[int, Any]
TABLES: dict[str, list[Row]] = {"prefixes": [], "ip-addresses": [], "ip-ranges": [], "subnets": [], "addresses": []}
IDS = itertools.count(1)
FILTERS = {"prefix": lambda row, value: row["prefix"] == value,
           "address": lambda row, value: row["address"].split("/")[0] == value,
           "parent": lambda row, value: ipaddress.ip_interface(row.get("address") or row["start_address"]).ip
           in ipaddress.ip_network(value),
           "vrf_id": lambda row, value: value == "null"}


def netbox(method: str, parts: list[str], query: dict[str, str], body: Row) -> Answer:
    rows = TABLES[parts[0]]
    if method == "GET":
        offset, limit = int(query.pop("offset", 0)), min(int(query.pop("limit", 2)), 2)
        found = [row for row in rows if all(FILTERS[key](row, value) for key, value in query.items())]
        return 200, {"count": len(found), "next": "more" if offset + limit < len(found) else None,
                     "results": found[offset:offset + limit]}
    if method == "POST":
        if "address" in body and any(row["address"] == body["address"] for row in rows):
            return 400, {"address": [f"Duplicate IP address found in global table: {body['address']}"]}
        rows.append({"id": next(IDS), "description": "", **body})
        return 201, rows[-1]
    row = next((row for row in rows if str(row["id"]) == parts[1]), None)
    if row is None:
        return 404, {"detail": "Not found."}
    if method == "DELETE":
        rows.remove(row)
        return 204, None
    row.update(body)
    return 200, row


def phpipam_search(parts: list[str]) -> list[Row]:
    if parts[:2] == ["subnets", "cidr"]:
        return [row for row in TABLES["subnets"] if [row["subnet"], row["mask"]] == parts[2:]]
    key, value = ("ip", parts[2]) if parts[:2] == ["addresses", "search"] else ("subnetId", parts[1])
    return [row for row in TABLES["addresses"] if row[key] == value]


def phpipam(method: str, parts: list[str], body: Row) -> Answer:
    rows, body = TABLES[parts[0]], {key: str(value) for key, value in body.items()}
    if method == "GET":
        found = phpipam_search(parts)
        return (200, {"data": found}) if found else (404, {"message": "No results"})
    if method == "POST":
        if "ip" in body and any((row["ip"], row["subnetId"]) == (body["ip"], body["subnetId"]) for row in rows):
            return 409, {"message": "IP address already exists"}
        rows.append({"id": str(next(IDS)), "description": None, **body})
        return 201, {"id": rows[-1]["id"]}
    row = next((row for row in rows if row["id"] == parts[1]), None)
    if row is None or "ip" in body or "subnetId" in body:
        return (404, {"message": "Address does not exist"}) if row is None else (400, {"message": "IP cannot be changed"})
    if method == "DELETE":
        rows.remove(row)
    row.update(body)
    return 200, {}


class Handler(BaseHTTPRequestHandler):
    def route(self) -> Answer:
        url = urlsplit(self.path)
        parts = url.path.strip("/").split("/")
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        if parts == ["dump"]:
            return 200, TABLES
        if parts[:2] == ["api", "ipam"]:
            if self.headers.get("Authorization") != f"Token {sys.argv[3]}":
                return 403, {"detail": "Invalid token"}
            return netbox(self.command, parts[2:], dict(parse_qsl(url.query)), body)
        is_known = self.headers.get("token") == sys.argv[3]
        status, answer = phpipam(self.command, parts[2:], body) if is_known else (403, {"message": "Invalid token"})
        return status, {"code": status, "success": status < 300, **answer}

    def answer(self) -> None:
        status, answer = self.route()
        text = b"" if answer is None else json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = do_PATCH = do_DELETE = answer

    def log_message(self, *_: Any) -> None:
        pass


if __name__ == "__main__":
    HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
