#!/usr/bin/python3
"""History, /metrics, the export, the cluster log and metric servers on one node, with steps of one second."""
import base64
import concurrent.futures
import ctypes
import gzip
import http.client
import http.server
import json
import os
import queue
import re
import socket
import socketserver
import ssl
import threading
import time
import unittest
from pathlib import Path
from typing import Any, Callable, TypeVar

from google.protobuf import descriptor_pb2, json_format, message_factory

import support_path  # noqa: F401
from support import debian
from support.commands import run
from support.deploy import guests
from support.node import NodeEnv
from support.rest import ApiError, Rest
from support.wait import wait_for_api

T = TypeVar("T")
LIMIT_S = 60
CLONE_NEWNET = 0x40000000
SERVERS = "/cluster/metrics/server"
SAMPLE = re.compile(r'atoll_\w+\{id="[^"]+"(,\w+="[^"]*")*\} \d+(\.\d+)?')


def encode_json(value: object) -> str:
    return base64.b64encode(json.dumps(value).encode()).decode()


class Metrics(unittest.TestCase):
    env: NodeEnv
    rest: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv(extra={"config-store": ["--history-step", "1"]})
        cls.addClassCleanup(cls.env.stop)
        cls.rest = cls.env.rest
        guests.make_storage(cls.rest, cls.env.node, cls.env.quiet)
        cls.start_vm(100, net0="virtio,bridge=vmbr0")

    @classmethod
    def start_vm(cls, vmid: int, **more: Any) -> None:
        cls.rest.wait(cls.rest.post(cls.env.path("qemu"), vmid=vmid, name=f"vm{vmid}", memory=64, **more))
        cls.rest.wait(cls.rest.post(cls.env.path("qemu", vmid, "status", "start")))

    def rows_with(self, name: str, *path: object, timeframe: str = "hour", **params: str) -> list[dict[str, Any]]:
        def read() -> list[dict[str, Any]]:
            return [row for row in self.rest.get(self.env.path(*path, "rrddata"), timeframe=timeframe, **params) if name in row]
        return wait_for_api(f"{name} in the history of {path}", LIMIT_S, read, 0.5)

    def refused(self, status: int, says: str, call: Callable[[], object]) -> None:
        with self.assertRaises(ApiError) as caught:
            call()
        self.assertEqual(caught.exception.status, status, caught.exception)
        self.assertIn(says, str(caught.exception))

    def scrape(self, token: str) -> tuple[int, str, str]:
        link = self.rest.connect()
        self.addCleanup(link.close)
        link.request("GET", "/metrics", headers={"Authorization": "Bearer " + token})
        answer = link.getresponse()
        return answer.status, answer.getheader("Content-Type"), answer.read().decode()

    def test_history_has_the_names_and_types_that_clients_expect(self) -> None:
        guest = self.rows_with("netin", "qemu", 100, cf="MAX")[-1]
        self.assertEqual((guest["maxmem"], guest["maxcpu"]), (64 << 20, 1))
        self.assertTrue(all(isinstance(guest[name], int) for name in ("time", "maxmem", "mem", "netin", "diskread")), guest)
        self.assertLessEqual({"cpu", "maxcpu", "iowait", "loadavg", "memtotal", "memused", "swaptotal", "rootused"},
                             set(self.rows_with("netin")[-1]))
        self.assertEqual("pressurecpusome" in self.rows_with("cpu")[-1], os.path.exists("/proc/pressure/cpu"))
        self.assertGreater(self.rows_with("used", "storage", "local")[-1]["total"], 0)
        self.rows_with("cpu", timeframe="day")
        for timeframe, count, step in (("hour", 60, 1), ("day", 96, 15), ("week", 84, 120), ("month", 93, 480),
                                       ("year", 92, 5760), ("decade", 122, 43200)):
            times = [row["time"] for row in self.rest.get(self.env.path("rrddata"), timeframe=timeframe)]
            self.assertEqual(times, list(range(times[0], times[0] + count * step, step)), timeframe)
        self.assertLess(Path(self.env.node.state_dir, "config-store/history/guest-100.rrd").stat().st_size, 140 << 10)
        self.assertIn("netout", self.env.atoll("metrics", "vm", "show", "100", "--timeframe", "hour").stdout.lower())

    def test_graphs_are_images_and_bad_requests_are_refused(self) -> None:
        self.rows_with("cpu")
        image = self.rest.get(self.env.path("rrd"), timeframe="hour", ds="cpu,iowait")["image"].encode("latin-1")
        self.assertEqual((image[:8], image[-8:-4]), (b"\x89PNG\r\n\x1a\n", b"IEND"))
        self.refused(400, "no figure 'total'", lambda: self.rest.get(self.env.path("rrd"), timeframe="hour", ds="total"))
        self.rows_with("cpu", "lxc", 100)  # a VM; clients use either path
        for path in (self.env.path("qemu", 999), self.env.path("lxc", 999), self.env.path("storage", "none")):
            self.refused(500, "does not exist", lambda: self.rest.get(path + "/rrddata", timeframe="hour"))

    def test_history_survives_a_restart_and_ends_with_the_guest(self) -> None:
        self.start_vm(101)
        first = self.rows_with("cpu", "qemu", 101)[-1]["time"]
        file = Path(self.env.node.state_dir, "config-store/history/guest-101.rrd")
        self.rest.wait(self.rest.post(self.env.path("qemu", 101, "status", "stop")))
        self.env.wait_restarted(self.env.kill("config-store"), LIMIT_S)
        self.assertLessEqual(self.rows_with("cpu", "qemu", 101, timeframe="day")[0]["time"], first + 15)
        self.rest.wait(self.rest.delete(self.env.path("qemu", 101)))
        wait_for_api("the file to go", LIMIT_S, lambda: not file.exists())
        self.rest.wait(self.rest.post(self.env.path("qemu"), vmid=101, memory=64))
        rows = self.rest.get(self.env.path("qemu", 101, "rrddata"), timeframe="day")
        self.assertEqual([list(row) for row in rows], [["time"]] * 96)
        self.assertIn("image", self.rest.get(self.env.path("qemu", 101, "rrd"), timeframe="day", ds="cpu"))

    def test_history_stays_as_long_as_the_bin_has_the_guest(self) -> None:
        self.rest.put("/cluster/options", bin=3)
        self.addCleanup(self.rest.put, "/cluster/options", bin=0)
        folder = Path(self.env.node.state_dir, "config-store/history")
        self.start_vm(102)
        first = self.rows_with("cpu", "qemu", 102)[0]["time"]
        self.rest.wait(self.rest.delete(self.env.path("qemu", 102), force=1))
        step = self.rows_with("cpu")[-1]["time"]
        wait_for_api("further steps", LIMIT_S, lambda: self.rows_with("cpu")[-1]["time"] > step + 2)
        self.rest.wait(self.rest.post("/cluster/backup-info/guests/102/restore"))
        self.assertEqual(self.rows_with("cpu", "qemu", 102)[0]["time"], first)
        self.rest.wait(self.rest.delete(self.env.path("qemu", 102)))
        wait_for_api("the kept file", LIMIT_S, lambda: list(folder.glob("deleted/*")))
        self.rest.wait(self.rest.delete("/cluster/bin", all=1))
        wait_for_api("the file to go", LIMIT_S, lambda: not list(folder.glob("deleted/*")))

    def test_prometheus_and_the_log_show_only_what_the_caller_may_see(self) -> None:
        wait_for_api("all kinds of figures", LIMIT_S, lambda: all(
            part in self.scrape(self.env.token)[2] for part in
            ('atoll_guest_up{id="qemu/100"} 1\n', "atoll_node_load1{", "atoll_storage_used_bytes{")), 0.5)
        _, kind, text = self.scrape(self.env.token)
        self.assertEqual(kind, "text/plain; version=0.0.4; charset=utf-8")
        self.assertEqual([line for line in text.splitlines() if line[0] != "#" and not SAMPLE.fullmatch(line)], [])
        self.assertIn("\natoll_node_up{", self.env.atoll("metrics", "prometheus", "--output", "table").stdout)
        self.assertEqual(self.scrape(self.env.token[:-4] + "0000x")[0], 401)

        self.rest.post("/access/users", userid="watch@pve")
        token = "watch@pve!scrape=" + self.rest.post("/access/users/watch@pve/token/scrape", privsep=0)["value"]
        self.assertEqual(self.scrape(token)[::2], (200, ""))
        self.rest.put("/access/acl", path="/vms/100", users="watch@pve", roles="PVEAuditor")
        self.assertEqual(set(re.findall(r'\{id="([^"]+)"', self.scrape(token)[2])), {"qemu/100"})
        watcher = Rest(self.env.node.url, self.env.ca, token)
        self.refused(403, "Sys.Audit", lambda: watcher.get(self.env.path("rrddata"), timeframe="hour"))
        wait_for_api("the start in the log", LIMIT_S, lambda: any(
            re.fullmatch(r"end task UPID:.*:qmstart:100:.* OK", row["msg"]) for row in self.rest.get("/cluster/log")))
        self.assertEqual(len(self.rest.get("/cluster/log", max=1)), 1)
        self.assertEqual(watcher.get("/cluster/log"), [])

    def test_export_and_netstat(self) -> None:
        def times(**params: int) -> list[int]:
            return [row["timestamp"] for row in self.rest.get("/cluster/metrics/export", **params)["data"]
                    if (row["id"], row["metric"], row["type"], row["value"]) == ("qemu/100", "mem_total", "gauge", 64 << 20)]
        wait_for_api("earlier samples", LIMIT_S, lambda: len(times(history=1)) > 1, 0.5)
        self.assertEqual(len(times()), 1)
        self.assertEqual([(row["vmid"], row["dev"]) for row in self.rest.get(self.env.path("netstat"))], [(100, "net0")])

    # --- metric servers ---

    def in_node_network(self, make: Callable[[], T]) -> T:
        """Runs `make` in a thread that has entered the node's network namespace, so its sockets are on that loopback."""
        def enter_and_make() -> T:
            with open(f"/proc/{self.env.pid('config-store')}/ns/net", "rb") as namespace:
                self.assertEqual(ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET), 0)
            return make()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            return pool.submit(enter_and_make).result()

    def open_sink(self, kind: int) -> socket.socket:
        sink = self.in_node_network(lambda: socket.socket(socket.AF_INET, kind))
        self.addCleanup(sink.close)
        sink.bind(("127.0.0.1", 0))
        sink.settimeout(LIMIT_S)
        if kind == socket.SOCK_STREAM:
            sink.listen(64)
        return sink

    def add_server(self, name: str, port: int, **params: Any) -> None:
        self.rest.post(f"{SERVERS}/{name}", server="127.0.0.1", port=port, **params)
        self.addCleanup(self.rest.delete, f"{SERVERS}/{name}")

    def wait_for_state(self, name: str, is_reached: Callable[[dict[str, Any]], bool]) -> None:
        wait_for_api(f"a new state of {name}", LIMIT_S,
                     lambda: any(row["id"] == name and is_reached(row) for row in self.rest.get(SERVERS)), 0.3)

    def test_plain_servers_get_figures_while_another_hangs(self) -> None:
        self.rows_with("cpu")
        silent, udp, tcp = (self.open_sink(kind) for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM, socket.SOCK_STREAM))
        self.add_server("silent", silent.getsockname()[1], type="influxdb", influxdbproto="http")
        self.add_server("udp", udp.getsockname()[1], type="influxdb", mtu=512)
        self.add_server("tcp", tcp.getsockname()[1], type="graphite", proto="tcp", path="lab.one")
        packet = udp.recv(65536).decode()
        self.assertRegex(packet, rf"^cpustat,object=nodes,host={self.env.name} cpu=[\d.]+,.* \d{{19}}\n")
        self.assertTrue(len(packet) <= 512 and packet.endswith("\n"), packet)
        with tcp.accept()[0] as link, link.makefile() as lines:
            self.assertRegex(lines.read(), rf"\nlab\.one\.nodes\.{self.env.name}\.memory\.memtotal \d+ \d{{10}}\n")
        self.wait_for_state("silent", lambda row: "got timeout" in row.get("error", ""))
        self.wait_for_state("tcp", lambda row: "last-sent" in row and "error" not in row)

    def make_tls_context(self) -> ssl.SSLContext:
        key, certificate = (os.path.join(self.env.folder, name) for name in ("sink.key", "sink.pem"))
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=sink",
            "-keyout", key, "-out", certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        return context

    def test_https_uses_the_proxy_if_the_server_cannot_be_reached(self) -> None:
        self.rows_with("cpu")
        proxy = self.open_sink(socket.SOCK_STREAM)
        closed = self.in_node_network(socket.socket)
        self.addCleanup(closed.close)
        closed.bind(("127.0.0.1", 0))
        self.rest.put("/cluster/options", http_proxy=f"http://127.0.0.1:{proxy.getsockname()[1]}")
        self.addCleanup(self.rest.put, "/cluster/options", delete="http_proxy")
        context = self.make_tls_context()
        self.add_server("far", closed.getsockname()[1], type="influxdb", influxdbproto="https", token="s3cret", timeout=30,
                        **{"verify-certificate": 0})
        with proxy.accept()[0] as link:
            request = link.recv(4096).decode()
            self.assertTrue(request.startswith(f"CONNECT 127.0.0.1:{closed.getsockname()[1]} "), request)
            self.assertNotIn("s3cret", request)
            link.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            with context.wrap_socket(link, server_side=True) as tunnel:
                self.assertIn(b"Authorization: Token s3cret", tunnel.recv(4096))

    def test_https_needs_a_trusted_certificate_and_carries_the_token(self) -> None:
        posts: queue.Queue[tuple[str, str, bytes]] = queue.Queue()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                posts.put((self.path, self.headers["Authorization"], self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response_only(204 if self.headers["Authorization"] else 401)
                self.end_headers()

        self.rows_with("cpu")
        context = self.make_tls_context()
        server = self.in_node_network(lambda: socketserver.TCPServer(("127.0.0.1", 0), Handler))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.add_server("secure", server.server_address[1], type="influxdb", influxdbproto="https", token="s3cret==",
                        bucket="a&b", organization="lab", timeout=30)
        self.wait_for_state("secure", lambda row: "certificate" in row.get("error", ""))
        self.assertTrue(posts.empty())
        self.rest.put(f"{SERVERS}/secure", **{"verify-certificate": 0})
        path, authorization, body = posts.get(timeout=LIMIT_S)
        self.assertEqual((path, authorization), ("/api/v2/write?org=lab&bucket=a%26b", "Token s3cret=="))
        self.assertIn(b"memory,object=nodes", body)
        self.wait_for_state("secure", lambda row: "error" not in row)
        self.assertNotIn("s3cret", str(self.rest.get(f"{SERVERS}/secure")) + self.env.log_text("config-store")
                         + self.env.atoll("store", "read", "status.cfg").stdout)
        self.rest.put(f"{SERVERS}/secure", delete="token")
        self.wait_for_state("secure", lambda row: "HTTP status 401" in row.get("error", ""))

    def load_otlp_request(self) -> Any:
        """Returns an empty request, made from OpenTelemetry's own definitions."""
        root, described = debian.unpack(13, "opentelemetry-proto") + "/usr/include", Path(self.env.folder, "otlp.pb")
        run("protoc", f"-I{root}", "--include_imports", f"-o{described}",
            "opentelemetry/proto/collector/metrics/v1/metrics_service.proto")
        classes = message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(described.read_bytes()).file)
        return classes["opentelemetry.proto.collector.metrics.v1.ExportMetricsServiceRequest"]()

    def receive_post(self, sink: socket.socket, answer: bytes = b"") -> tuple[http.client.HTTPMessage, bytes]:
        with sink.accept()[0] as link, link.makefile("rb") as request:
            self.assertEqual(request.readline(), b"POST /v1/metrics HTTP/1.1\r\n")
            head = http.client.parse_headers(request)
            body = request.read(int(head["Content-Length"]))
            link.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(answer), answer))
            return head, body

    def test_opentelemetry_gets_the_figures_in_its_schema(self) -> None:
        def read_attributes(owner: Any) -> list[tuple[str, str]]:
            return [(item.key, item.value.string_value) for item in owner.attributes]

        self.rows_with("netin", "qemu", 100)
        sink, request = self.open_sink(socket.SOCK_STREAM), self.load_otlp_request()
        self.add_server("otel", sink.getsockname()[1], type="opentelemetry", **{
            "otel-protocol": "http", "otel-resource-attributes": encode_json({"site": 'Zürich "1"', "host.name": "other"})})
        head, body = self.receive_post(sink, b'{"partialSuccess": {"rejectedDataPoints": "5"}}')
        self.wait_for_state("otel", lambda row: "rejected 5 data points" in row.get("error", ""))
        self.assertEqual((head["Content-Type"], head["Content-Encoding"]), ("application/json", "gzip"))
        json_format.Parse(gzip.decompress(body), request)
        self.assertEqual(read_attributes(request.resource_metrics[0].resource), [
            ("service.name", "atoll"), ("service.instance.id", self.env.name), ("site", 'Zürich "1"'), ("host.name", "other")])
        (guest,) = (part for part in request.resource_metrics if '"qemu/100"' in str(part))
        metrics = {metric.name: metric for metric in guest.scope_metrics[0].metrics}
        size = metrics["atoll_guest_memory_size_bytes"].gauge.data_points[0]
        self.assertEqual((size.as_double, read_attributes(size)), (64 << 20, [("id", "qemu/100")]))
        self.assertAlmostEqual(size.time_unix_nano / 1e9, time.time(), delta=LIMIT_S)
        self.assertTrue(metrics["atoll_guest_network_receive_bytes_total"].sum.is_monotonic)
        self.assertIn(("name", "vm100"), read_attributes(metrics["atoll_guest_info"].gauge.data_points[0]))

    def test_opentelemetry_keeps_one_start_time_for_each_run(self) -> None:
        def receive_starts() -> dict[str, int]:
            parts = json.loads(self.receive_post(sink)[1])["resourceMetrics"]
            points = [metric["sum"]["dataPoints"][0] for part in parts for metric in part["scopeMetrics"][0]["metrics"]
                      if "sum" in metric]
            return {point["attributes"][0]["value"]["stringValue"]: int(point["startTimeUnixNano"]) // 10**9
                    for point in points if "startTimeUnixNano" in point}

        self.rows_with("netin", "qemu", 100)
        sink = self.open_sink(socket.SOCK_STREAM)
        self.add_server("starts", sink.getsockname()[1], type="opentelemetry",
                        **{"otel-protocol": "http", "otel-compression": "none"})
        first = receive_starts()
        self.assertAlmostEqual(first[f"node/{self.env.name}"], time.time() - time.clock_gettime(time.CLOCK_BOOTTIME), delta=2)
        self.assertIn("qemu/100", first)
        self.assertEqual([receive_starts() for _ in range(3)], [first] * 3)
        stopped = time.time()
        for command in ("stop", "start"):
            self.rest.wait(self.rest.post(self.env.path("qemu/100/status", command)))
        wait_for_api("the start of the new run", LIMIT_S, lambda: receive_starts().get("qemu/100", 0) >= stopped - 2)

    def test_opentelemetry_sends_its_headers_and_never_shows_them(self) -> None:
        self.rows_with("cpu")
        sink, headers = self.open_sink(socket.SOCK_STREAM), encode_json({"Authorization": "Bearer s3cret"})
        self.add_server("plain", sink.getsockname()[1], type="opentelemetry", **{
            "otel-protocol": "http", "otel-compression": "none", "otel-headers": headers, "otel-max-body-size": 1024})
        self.rest.put(f"{SERVERS}/plain", **{"otel-timeout": 10})
        head, body = self.receive_post(sink)
        self.assertEqual((head["Authorization"], len(json.loads(body)["resourceMetrics"])), ("Bearer s3cret", 1))
        changes = self.rest.get("/cluster/changes")
        self.assertIn("otel-protocol", str(changes))
        self.assertNotIn(headers, str([self.rest.get(f"{SERVERS}/plain"), changes]) + self.env.log_text("api-gateway"))

    def test_settings_of_servers_are_checked(self) -> None:
        path = f"{SERVERS}/off"
        self.add_server("off", 2003, type="graphite", disable=1, path="lab")
        shown = self.rest.get(path)
        self.assertEqual({**shown, "digest": ""}, {"id": "off", "type": "graphite", "server": "127.0.0.1", "port": 2003,
                                                   "disable": 1, "path": "lab", "digest": ""})
        self.rest.put(path, port=2004, delete="path", digest=shown["digest"])
        self.assertEqual([self.rest.get(path).get(name) for name in ("port", "path", "disable")], [2004, None, 1])
        self.refused(500, "modified", lambda: self.rest.put(path, port=1, digest=shown["digest"]))
        self.refused(400, "no setting 'bucket'", lambda: self.rest.put(path, bucket="a"))
        self.refused(400, "unable to delete required option", lambda: self.rest.put(path, delete="server"))
        self.refused(400, "token", lambda: self.rest.put(path, token="a\r\nHost: b"))
        again = {"server": "127.0.0.1", "port": 1, "disable": 1}
        self.refused(500, "already exists", lambda: self.rest.post(path, type="graphite", **again))
        self.refused(400, "no setting 'otel-path'", lambda: self.rest.put(path, **{"otel-path": "/a"}))
        for headers in ("{}", encode_json(["a"]), encode_json({"a": "b\r\nHost: c"}), encode_json({"a b": "c"})):
            self.refused(400, "otel-headers",
                         lambda: self.rest.post(path + "2", type="opentelemetry", **again, **{"otel-headers": headers}))
        self.refused(500, "does not exist", lambda: self.rest.delete(path + "2"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
