"""A backup store on the node itself, for the benchmarks of backups."""
import hashlib
import ssl

from support.node import NodeEnv


def add_own_store(env: NodeEnv, name: str) -> None:
    """Creates the store in STATE/stores/NAME, and an encrypting storage of the same name."""
    env.rest.wait(env.rest.post(env.path("backup-stores"), store=name, path=f"{env.node.state_dir}/stores/{name}"))
    certificate = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((env.node.address, 8007)))
    user, secret = env.token.split("=")
    env.rest.post("/storage", storage=name, type="pbs", server=env.node.address, datastore=name, username=user,
                  password=secret, fingerprint=hashlib.sha256(certificate).digest().hex(":"), **{"encryption-key": "autogen"})
