"""BIND as the primary server of some zones, by default on loopback. It sends nothing by itself."""

import base64
import shutil
import subprocess
from contextlib import contextmanager, suppress
from dataclasses import dataclass

import dns.exception
import dns.message
import dns.query
import dns.zone

from tests.support.waiting import wait_until
from windlass.testing.ports import free_ports

KEY_SECRET = base64.b64encode(b"a key that only these tests use.").decode()
CONFIGURATION = """
options {{
    directory "{folder}"; pid-file none; session-keyfile none;
    listen-on port {port} {{ {address}; }}; listen-on-v6 {{ none; }};
    recursion no; notify no; dnssec-validation no; allow-transfer {{ {address}; }};
}};
controls {{ }};
key windlass {{ algorithm hmac-sha256; secret "{secret}"; }};
"""
ZONE = 'zone "{domain}" {{ type primary; file "{domain}.zone"; update-policy {{ grant windlass zonesub ANY; }}; }};\n'
RECORDS = "$TTL 60\n@ SOA ns admin 1 60 60 600 1\n@ NS ns\nns A {address}\n"


@dataclass(frozen=True)
class Bind:
    port: int
    address: str = "127.0.0.1"

    @property
    def server(self):
        return f"{self.address}:{self.port}"

    @property
    def options(self):
        """The options of the provider `rfc2136`."""
        return {"server": self.server, "key_name": "windlass", "key_secret": KEY_SECRET}

    def records(self, domain):
        """Return a zone's records except its SOA, each as `NAME TYPE VALUE`."""
        zone = dns.zone.from_xfr(dns.query.xfr(self.address, domain, port=self.port, lifetime=60))
        found = {f"{name} {rdata.rdtype.name} {rdata}" for name, _ttl, rdata in zone.iterate_rdatas()}
        return {line for line in found if " SOA " not in line}

    def serves(self, domain):
        with suppress(OSError, dns.exception.Timeout):
            return bool(dns.query.tcp(dns.message.make_query(domain, "SOA"), self.address, 5, self.port).answer)


@contextmanager
def run_bind(folder, zones, address="127.0.0.1"):
    """`zones` has each domain's further records, as the lines of a zone file."""
    bind = Bind(free_ports(1)[0], address)
    folder.mkdir(parents=True, exist_ok=True)
    configuration = CONFIGURATION.format(folder=folder, port=bind.port, address=address, secret=KEY_SECRET)
    for domain, records in zones.items():
        configuration += ZONE.format(domain=domain)
        (folder / f"{domain}.zone").write_text(f"{RECORDS.format(address=address)}{records}\n")
    (folder / "named.conf").write_text(configuration)
    # A copy, because the AppArmor profile of /usr/sbin/named denies it this folder.
    program = shutil.copy(shutil.which("named") or "/usr/sbin/named", folder)
    command = [program, "-g", "-4", "-n", "1", "-c", folder / "named.conf"]
    with open(folder / "named.log", "wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            wait_until(lambda: all(map(bind.serves, zones)), details=(folder / "named.log").read_text)
            yield bind
        finally:
            process.kill()
