"""Servers' certificates and CA bundles as people create them, and whether a program in Go trusts each."""

import ssl
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import ThreadingHTTPServer
from pathlib import Path

from tests.support.threaded_servers import QuietHandler, in_thread

EC = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
IS_CA = "basicConstraints=critical,CA:TRUE"
LOCALHOST = "subjectAltName=DNS:localhost"
DAMAGED = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


@dataclass(frozen=True)
class Case:
    chain: Path
    """The server's key and certificates."""
    bundle: Path
    is_trusted: bool


def issue(folder, name, issuer=None, extension=LOCALHOST, *, key=EC, options=()):
    """Write NAME.key and NAME.crt as the usual openssl commands do, with no key usage."""

    def openssl(*arguments, stdin=None):
        return subprocess.run(["openssl", *arguments], cwd=folder, input=stdin, check=True, capture_output=True).stdout

    subject = name if extension == IS_CA else "localhost"
    request = openssl("req", "-new", "-newkey", *key, "-nodes", "-keyout", f"{name}.key", "-subj", f"/CN={subject}")
    (folder / "extensions").write_text(extension)
    signer = ("-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key") if issuer else ("-signkey", f"{name}.key")
    openssl("x509", "-req", *signer, "-extfile", "extensions", "-out", f"{name}.crt", *options, stdin=request)


CASES = {
    # name: the server's chain, the client's bundle, whether Go trusts it
    "a root without key usage": ("plain", "{root}", True),
    "a root, through an intermediate": ("deep issuing", "{root}", True),
    "an intermediate alone": ("deep issuing", "{issuing}", True),
    "an intermediate that the server omits": ("deep", "{issuing}", True),
    "the server's own certificate": ("deep", "{deep}", True),
    "a self-signed server": ("alone", "{alone}", True),
    "a key of 1024 bits": ("short", "{root}", True),
    "comments in the bundle": ("plain", "# Főtanúsítvány\n{root}the end", True),
    "a damaged certificate in the bundle": ("plain", DAMAGED + "{root}" + DAMAGED, True),
    "another root": ("plain", "{other}", False),
    "a root, without the intermediate": ("deep", "{root}", False),
    "an intermediate, for a server of its root": ("plain root", "{issuing}", False),
    "another server of the same CA": ("plain", "{short}", False),
    "a server's certificate as an issuer": ("forged plain", "{plain}", False),
    "only a common name": ("unnamed", "{root}", False),
    "another name": ("elsewhere", "{root}", False),
    "a client's certificate": ("client", "{root}", False),
    "an expired certificate": ("expired", "{root}", False),
    "a signature with SHA-1": ("sha1", "{root}", False),
    "no usable certificate": ("plain", DAMAGED, False),
}


def create_cases(folder):
    """Return the Case of each name in CASES."""
    issue(folder, "root", extension=IS_CA)
    issue(folder, "other", extension=IS_CA)
    issue(folder, "issuing", "root", IS_CA)
    issue(folder, "alone")
    issue(folder, "plain", "root")
    issue(folder, "deep", "issuing")
    issue(folder, "forged", "plain")
    issue(folder, "short", "root", key=("rsa:1024",))
    issue(folder, "unnamed", "root", "basicConstraints=CA:FALSE")
    issue(folder, "elsewhere", "root", "subjectAltName=DNS:example.test")
    issue(folder, "client", "root", f"{LOCALHOST}\nextendedKeyUsage=clientAuth")
    issue(folder, "expired", "root", options=("-days", "0"))
    issue(folder, "sha1", "root", options=("-sha1",))
    certificates = {path.stem: path.read_text() for path in folder.glob("*.crt")}
    cases = {}
    for number, (name, (chain, bundle, is_trusted)) in enumerate(CASES.items()):
        case = Case(folder / f"{number}.chain", folder / f"{number}.bundle", is_trusted)
        key = (folder / f"{chain.split()[0]}.key").read_text()
        case.chain.write_text(key + "".join(certificates[link] for link in chain.split()))
        case.bundle.write_text(bundle.format_map(certificates), encoding="utf-8")
        cases[name] = case
    return cases


class _Empty(QuietHandler):
    def do_GET(self):
        self.reply(200, b"{}")


@contextmanager
def serving(case):
    """Yield the port of an HTTPS server on localhost that presents the case's chain."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(case.chain)
    with ThreadingHTTPServer(("127.0.0.1", 0), _Empty) as server:
        server.handle_error = lambda *_: None  # most clients leave after the handshake
        server.socket = context.wrap_socket(server.socket, server_side=True)
        with in_thread(server):
            yield server.server_port
