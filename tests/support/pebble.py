"""Pebble, Let's Encrypt's test CA, with a DNS server that resolves every name to one address."""

import base64
import json
import os
import ssl
import subprocess
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

from tests.support.ingresses import make_secret
from tests.support.waiting import is_listening, wait_until
from windlass.testing.ports import free_ports


@dataclass(frozen=True)
class Pebble:
    directory: str
    ca_file: Path
    management: str

    @property
    def config(self):
        """The section `[plugins.config.windlass-network-acme]`."""
        return {"directory": self.directory, "email": "admin@example.com", "ca_file": str(self.ca_file)}

    def root(self):
        """Return the CA certificate, in PEM, that verifies what Pebble issues."""
        https = HTTPSHandler(context=ssl.create_default_context(cafile=self.ca_file))
        with build_opener(ProxyHandler({}), https).open(f"{self.management}/roots/0", timeout=60) as response:
            return response.read().decode()


@contextmanager
def run_pebble(
    folder,
    http_port,
    *,
    address="127.0.0.1",
    validity_seconds=90 * 86400,
    settings=None,
    name_server="",
    listen_address="",
):
    """Run a CA that validates every host at `address` and `http_port`. `settings` are added to Pebble's.

    With `name_server`, the CA queries that one instead. With `listen_address`, other machines reach it.
    """
    port, management, dns, dns_management = free_ports(4)
    folder.mkdir(parents=True, exist_ok=True)
    host = listen_address or "localhost"
    listen_address = listen_address or "127.0.0.1"
    for name, value in make_secret(host=host)["data"].items():
        (folder / name).write_bytes(base64.b64decode(value))
    config = {
        "listenAddress": f"{listen_address}:{port}",
        "managementListenAddress": f"{listen_address}:{management}",
        "certificate": str(folder / "tls.crt"),
        "privateKey": str(folder / "tls.key"),
        "httpPort": http_port,
        "certificateValidityPeriod": validity_seconds,
        **(settings or {}),
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": config}))
    resolver = [
        "pebble-challtestsrv", f"-defaultIPv4={address}", "-defaultIPv6=", f"-dns01=127.0.0.1:{dns}",
        f"-management=127.0.0.1:{dns_management}", "-http01=", "-https01=", "-tlsalpn01=",
    ]  # fmt: skip
    authority = ["pebble", "-config", folder / "pebble.json", "-dnsserver", name_server or f"127.0.0.1:{dns}"]
    environment = {**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_AUTHZREUSE": "0"}
    with ExitStack() as stack:
        log = stack.enter_context(open(folder / "pebble.log", "wb"))
        for command in (resolver, authority):
            process = stack.enter_context(subprocess.Popen(command, env=environment, stdout=log, stderr=log))
            stack.callback(process.kill)
        listeners = ((port, listen_address), (management, listen_address), (dns, "127.0.0.1"))
        wait_until(lambda: all(is_listening(*one) for one in listeners), details=(folder / "pebble.log").read_text)
        yield Pebble(f"https://{host}:{port}/dir", folder / "tls.crt", f"https://{host}:{management}")
