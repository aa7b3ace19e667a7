"""Debian's docker-registry on the loopback interface of a node, and images of Debian's nginx, Redis and PostgreSQL.

The images are made like the official ones: with a user, volumes, an entrypoint script and a health check."""
import base64
import gzip
import hashlib
import http.client
import json
import os
import re
import ssl
import subprocess
import tarfile
import time
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qs, urlsplit

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding

from .deploy import guests
from .node import NodeEnv
from .oci import Files, image_config, tar_bytes
from .paths import BUILD
from .publisher import Publisher, Request, make_certificate, node_network, trust
from .skips import require_programs
from .wait import wait_for_api

HOST = "127.0.0.1:5000"
OCI = "application/vnd.oci.image."
CONFIG = """version: 0.1
storage: {{filesystem: {{rootdirectory: {folder}/registry}}}}
http: {{addr: "{host}", tls: {{certificate: {certificate}, key: {key}}}}}
auth: {{token: {{realm: "{realm}", service: registry, issuer: test, rootcertbundle: {certificate}}}}}
"""
SECOND = 1_000_000_000
USER_ID = 999
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
POSTGRES_ENTRY = b"""#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
    chown -R postgres:postgres "$PGDATA"
    exec /usr/bin/setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    [ -n "$POSTGRES_PASSWORD" ] || { echo "Error: the database is new, and POSTGRES_PASSWORD is not set." >&2; exit 1; }
    echo "$POSTGRES_PASSWORD" >/dev/shm/password
    initdb --no-sync --pwfile /dev/shm/password --auth-local trust --auth-host scram-sha-256
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
exec "$@"
"""
NGINX_CONFIG = b"""user nginx;
pid /run/nginx.pid;
error_log /dev/stderr notice;
events {}
http { access_log /dev/stdout; server { listen 80; root /usr/share/nginx/html; } }
"""
PLAIN_ENTRY = b'#!/bin/sh\necho "entrypoint: $*"\nexec "$@"\n'


class Recipe(NamedTuple):
    """The user of the image has its name, and owns the folders."""
    copied: dict[str, str]  # from the host, with their libraries
    folders: tuple[str, ...]
    files: Files
    settings: dict[str, Any]


def health_check(*test: str) -> dict[str, Any]:
    return {"Test": test, "Interval": SECOND, "Timeout": 10 * SECOND, "Retries": 3, "StartPeriod": 60 * SECOND}


def recipe_of(name: str) -> Recipe:
    start = {"Entrypoint": ["docker-entrypoint.sh"], "Env": [PATH]}
    entry = "usr/local/bin/docker-entrypoint.sh"
    if name == "busybox":
        return Recipe({}, (), {}, {"Cmd": ["/bin/sh"], "Env": [PATH]})
    if name == "redis":  # Debian's redis-server is a link to this program
        return Recipe({"/usr/bin/redis-check-rdb": "/usr/bin/redis-server", "/usr/bin/redis-cli": "/usr/bin/redis-cli"},
                      ("data",), {entry: PLAIN_ENTRY},
                      {**start, "Cmd": ["redis-server", "--appendonly", "yes", "--protected-mode", "no"], "User": "redis",
                       "WorkingDir": "/data", "Volumes": {"/data": {}}, "ExposedPorts": {"6379/tcp": {}},
                       "Healthcheck": health_check("CMD", "redis-cli", "ping")})
    if name == "nginx":
        return Recipe({"/usr/sbin/nginx": "/usr/sbin/nginx"}, ("var/lib/nginx", "var/log/nginx"),
                      {entry: PLAIN_ENTRY, "etc/nginx/nginx.conf": NGINX_CONFIG,
                       "usr/share/nginx/html/index.html": b"Welcome\n"},
                      {**start, "Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT", "ExposedPorts": {"80/tcp": {}},
                       "Healthcheck": health_check("CMD-SHELL", "wget -q -O /dev/null http://127.0.0.1/ || exit 1")})
    assert name == "postgres", name
    top = max(Path("/usr/lib/postgresql").iterdir())
    paths = [*(f"{top}/bin/{program}" for program in ("postgres", "initdb", "psql", "pg_isready")),
             *(f"{top}/lib/{module}.so" for module in ("plpgsql", "dict_snowball")), f"/usr/share/postgresql/{top.name}",
             "/usr/share/zoneinfo/UTC", "/usr/bin/setpriv"]
    data = "/var/lib/postgresql/data"
    return Recipe({path: path for path in paths}, (data[1:], "run/postgresql"), {entry: POSTGRES_ENTRY},
                  {**start, "Cmd": ["postgres"], "Env": [f"{PATH}:{top}/bin", f"PGDATA={data}"], "Volumes": {data: {}},
                   "StopSignal": "SIGINT", "ExposedPorts": {"5432/tcp": {}},
                   "Healthcheck": health_check("CMD-SHELL", "pg_isready -U postgres")})


def build_layer(name: str, recipe: Recipe) -> bytes:
    """Returns the compressed layer with the program. The build folder keeps it."""
    programs = [path for path in recipe.copied if os.path.isfile(path)]
    key = hashlib.sha256(repr((recipe[:3], [os.stat(path).st_mtime for path in programs])).encode()).hexdigest()[:12]
    cached = Path(BUILD, "application-images", f"{name}-{key}.tar.gz")
    if cached.exists():
        return cached.read_bytes()

    listed = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    libraries = {path: "/lib/x86_64-linux-gnu/" + library if library else path
                 for library, path in re.findall(r"(?:(\S+) => )?(/\S+) \(0x", listed)}
    cached.parent.mkdir(exist_ok=True)
    partial = cached.with_suffix(f".{os.getpid()}")
    with tarfile.open(partial, "w:gz", compresslevel=1, dereference=True) as layer:
        for source, target in {**recipe.copied, **libraries}.items():
            layer.add(source, target[1:], filter=lambda entry: None if "/man" in entry.name else entry)
        for folder in recipe.folders:
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode, entry.uid, entry.gid = tarfile.DIRTYPE, 0o700, USER_ID, USER_ID
            layer.addfile(entry)
    partial.rename(cached)
    return cached.read_bytes()


def build_image(name: str, files: Files | None = None, **settings: Any) -> tuple[bytes, list[bytes]]:
    """Returns the configuration and the layers of busybox, nginx, redis or postgres, with other files and settings."""
    recipe = recipe_of(name)
    user = f"{name}:x:{USER_ID}:{USER_ID}::/home/{name}:/bin/sh\n"
    accounts: Files = {"etc/passwd": f"root:x:0:0::/root:/bin/sh\n{user}".encode(),
                       "etc/group": f"root:x:0:\n{name}:x:{USER_ID}:\n".encode()}
    top = gzip.compress(tar_bytes({**accounts, **recipe.files, **(files or {})}), mtime=0)
    layers = [Path(guests.TEMPLATE).read_bytes(), *([build_layer(name, recipe)] if recipe.copied else []), top]
    return image_config({**recipe.settings, **settings}, "amd64", []), layers


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


class Registry:
    """Anybody may pull, except from private/*, which needs the user ann."""

    def __init__(self, env: NodeEnv) -> None:
        """Also makes the node trust the registry."""
        require_programs("docker-registry")
        self.env = env
        self.tls = make_certificate(env.folder, "registry")
        self.tokens = Publisher(env, self.tls)
        self.tokens.files["/token"] = self.issue_token
        config = Path(env.folder, "registry.yml")
        config.write_text(CONFIG.format(folder=env.folder, host=HOST, certificate=self.tls[0], key=self.tls[1],
                                        realm=f"{self.tokens.url}/token"))
        self.process = subprocess.Popen(env.node.enter("docker-registry", "serve", str(config)),
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for_api("the registry", 60, lambda: self.call("GET", "app", "/v2/"))
        trust(env, self.tls[0])
        env.rest.put("/cluster/options", **{"download-allow": "127.0.0.1"})

    def sign(self, repository: str, actions: list[str]) -> str:
        def encode(content: bytes) -> str:
            return base64.urlsafe_b64encode(content).decode().rstrip("=")
        chain = [base64.b64encode(ssl.PEM_cert_to_DER_cert(Path(self.tls[0]).read_text())).decode()]
        claims = {"iss": "test", "aud": "registry", "exp": int(time.time()) + 300,
                  "access": [{"type": "repository", "name": repository, "actions": actions}]}
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "x5c": chain}, claims))
        key: Any = serialization.load_pem_private_key(Path(self.tls[1]).read_bytes(), None)
        return f"{text}.{encode(key.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256()))}"

    def issue_token(self, request: Request) -> None:
        repository = parse_qs(urlsplit(request.path).query)["scope"][0].split(":")[1]
        login = request.headers["Authorization"]
        if login not in (None, "Basic " + base64.b64encode(b"ann:right one").decode()):
            request.answer(401)
            return
        may_pull = login is not None or not repository.startswith("private/")
        request.answer(200, json.dumps({"access_token": self.sign(repository, ["pull"] * may_pull)}).encode())

    def call(self, method: str, repository: str, path: str, body: bytes = b"", kind: str = "") -> http.client.HTTPResponse:
        link = http.client.HTTPSConnection(HOST, timeout=60, context=ssl.create_default_context(cafile=self.tls[0]))
        with node_network(self.env):
            link.connect()
        link.request(method, path, body, {"Authorization": f"Bearer {self.sign(repository, ['pull', 'push'])}",
                                          "Content-Type": kind or "application/octet-stream"})
        response = link.getresponse()
        answer = response.read()
        link.close()
        assert response.status < 300, answer
        return response

    def push_blob(self, repository: str, kind: str, content: bytes) -> dict[str, Any]:
        location = self.call("POST", repository, f"/v2/{repository}/blobs/uploads/").headers["Location"]
        self.call("PUT", repository, f"{location}&digest={digest_of(content)}", content)
        return {"mediaType": OCI + kind, "digest": digest_of(content), "size": len(content)}

    def push_manifest(self, repository: str, tag: str, kind: str, fields: dict[str, Any]) -> dict[str, Any]:
        content = json.dumps({"schemaVersion": 2, "mediaType": OCI + kind, **fields}).encode()
        self.call("PUT", repository, f"/v2/{repository}/manifests/{tag}", content, OCI + kind)
        return {"mediaType": OCI + kind, "digest": digest_of(content), "size": len(content)}

    def push_image(self, repository: str, tag: str, arch: str, base: bytes) -> dict[str, Any]:
        """Its second layer has the file /arch."""
        top = tar_bytes({"arch": f"{repository} {arch}".encode()})
        config = image_config({"Cmd": ["/bin/sleep", "1000"]}, arch, [])
        manifest = self.push_manifest(repository, tag, "manifest.v1+json", {
            "config": self.push_blob(repository, "config.v1+json", config),
            "layers": [self.push_blob(repository, "layer.v1.tar+gzip", layer) for layer in (base, gzip.compress(top))]})
        return {**manifest, "platform": {"os": "linux", "architecture": arch}}

    def publish(self, name: str, image: str, files: Files | None = None, **settings: Any) -> str:
        """Pushes build_image() as REPOSITORY:TAG, and returns its whole reference."""
        repository, tag = name.split(":")
        config, layers = build_image(image, files, **settings)
        self.push_manifest(repository, tag, "manifest.v1+json", {
            "config": self.push_blob(repository, "config.v1+json", config),
            "layers": [self.push_blob(repository, "layer.v1.tar+gzip", layer) for layer in layers]})
        return f"{HOST}/{name}"
