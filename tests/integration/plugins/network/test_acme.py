"""Automatic certificates from Pebble, which validates them through the real nginx."""

import base64
import json
import socket
import ssl
import subprocess
import sys
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from tests.support import ingresses as objects
from tests.support.pebble import run_pebble
from tests.support.threaded_servers import in_thread
from tests.support.waiting import wait_until
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.ports import free_ports
from windlass_network.acme.authority import Authority, OrderError, new_key
from windlass_network.acme.secrets import DIRECTORY
from windlass_network.ingress.challenges import ACME_ANNOTATION

pytestmark = [pytest.mark.nginx, pytest.mark.pebble]


@pytest.fixture(scope="module")
def ports():
    return free_ports(2)


@pytest.fixture(scope="module")
def pebble(tmp_path_factory, ports):
    with run_pebble(tmp_path_factory.mktemp("pebble"), ports[0]) as running:
        yield running


@pytest.fixture
def cluster(tmp_path, pebble, ports):
    config = {"windlass-network-acme": pebble.config}
    options = ClusterOptions(nodes=0, controllers=["windlass-acme"], scheduler=False, config=config)
    with InProcessCluster(tmp_path / "cluster", options) as cluster:
        command = [
            sys.executable, "-m", "windlass.cli", "ingress", f"--kubeconfig={cluster.kubeconfig}", "--address=127.0.0.1",
            f"--data-dir={tmp_path / 'ingress'}", f"--http-port={ports[0]}", f"--https-port={ports[1]}",
        ]  # fmt: skip
        with subprocess.Popen(command) as ingress:
            try:
                cluster.wait_for("ingressclasses", "nginx")
                yield cluster
            finally:
                ingress.terminate()


def served_certificate(pebble, port, host):
    """Return the certificate of a host in PEM if it is valid, otherwise None."""
    context = ssl.create_default_context(cadata=pebble.root())
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with suppress(OSError), socket.create_connection(("127.0.0.1", port), 30) as plain:
        with context.wrap_socket(plain, server_hostname=host) as secured:
            return ssl.DER_cert_to_PEM_cert(secured.getpeercert(binary_form=True))


def test_a_restricted_host_gets_a_certificate_and_a_renewed_one(cluster, pebble, ports):
    annotations = {"allowlist-source-range": "192.0.2.0/24", "use-regex": "true"}
    tls = [{"hosts": ["a.example", "without-rule.example"], "secretName": "tls"}]
    ingress = objects.ingress("web", objects.path("/.*", "ImplementationSpecific"), annotations=annotations, tls=tls)
    ingress["metadata"] = {
        "name": "web",
        "annotations": {**ingress["metadata"]["annotations"], ACME_ANNOTATION: "true"},
    }
    cluster.apply(ingress)

    def served():
        return served_certificate(pebble, ports[1], "a.example")

    def events():
        return [one["message"] for one in cluster.list("events")]

    first = wait_until(served, 240, interval=0.3, details=events)
    assert base64.b64decode(cluster.get("secrets", "tls")["data"]["tls.crt"]).decode().startswith(first)
    assert {"CertificateFailed", "SelfCheckFailed"}.isdisjoint(one["reason"] for one in cluster.list("events"))
    cluster.patch("secrets", "tls", {"metadata": {"annotations": {DIRECTORY: None}}})
    wait_until(lambda: served() not in (None, first), 240, interval=0.3, details=events)


def test_a_failed_validation_names_the_host_and_the_cause(pebble):
    with pytest.raises(OrderError, match=r"b\.example failed validation: .*acme-challenge.*Port 80"):
        Authority(**pebble.config).order(new_key(), ("b.example",))


@pytest.mark.parametrize(("ca_file", "expected"), [("", "CERTIFICATE_VERIFY_FAILED"), ("/missing.pem", "/missing.pem")])
def test_the_directory_is_verified(pebble, ca_file, expected):
    with pytest.raises(OrderError, match=expected):
        Authority(pebble.directory, ca_file=ca_file).order(new_key(), ("a.example",))


def test_external_account_binding(tmp_path):
    hmac_key = base64.urlsafe_b64encode(b"\xfb" * 32).decode().rstrip("=")
    settings = {"externalAccountBindingRequired": True, "externalAccountMACKeys": {"customer": hmac_key}}
    key_file, account = tmp_path / "hmac", new_key()
    with run_pebble(tmp_path, free_ports(1)[0], settings=settings) as pebble:
        with pytest.raises(OrderError, match="set eab_key_id and eab_hmac_key_file"):
            Authority(**pebble.config).order(account, ("a.example",))
        bound = Authority(**pebble.config, eab_key_id="customer", eab_hmac_key_file=str(key_file))
        with pytest.raises(OrderError, match="eab_hmac_key_file cannot be read"):
            bound.order(account, ("a.example",))
        # Nothing serves the challenge, so an accepted account gets as far as the validation. The last time, it exists.
        accepted = (f"{hmac_key}\n", "failed validation")
        for text, expected in (("key: x", "only the key"), ("A" * 43, "the CA responded"), accepted, accepted):
            key_file.write_text(text)
            with pytest.raises(OrderError, match=expected):
                bound.order(account, ("a.example",))


WINDOW = {"start": "2030-01-01T00:00:00Z", "end": "2030-01-02T00:00:00Z"}


class _Advising(BaseHTTPRequestHandler):
    """Pebble 2.4 has no renewal information."""

    def do_GET(self):
        bodies = {
            "/with": {"renewalInfo": f"http://{self.headers['Host']}/info"},
            "/without": {},
            "/info/a2V5.AQ": {"suggestedWindow": WINDOW},
        }
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Retry-After", "7200")
        self.end_headers()
        self.wfile.write(json.dumps(bodies[self.path]).encode())


def test_renewal_information():
    key, name, now = load_pem_private_key(new_key(), None), x509.Name([]), datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=90))
    builder = builder.add_extension(x509.AuthorityKeyIdentifier(b"key", None, None), critical=False)
    chain = builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)
    with in_thread(HTTPServer(("127.0.0.1", 0), _Advising)) as server:
        suggested, retry_after = Authority(f"http://127.0.0.1:{server.server_port}/with").renewal_information(chain)
        missing, _ = Authority(f"http://127.0.0.1:{server.server_port}/without").renewal_information(chain)
    assert datetime.fromisoformat(WINDOW["start"]) <= suggested <= datetime.fromisoformat(WINDOW["end"])
    assert (retry_after, missing) == (timedelta(hours=2), None)


class _RateLimited(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(429)
        self.send_header("Retry-After", "7200")
        self.end_headers()
        self.wfile.write(b'{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many orders"}')


def test_an_error_carries_retry_after():
    with HTTPServer(("127.0.0.1", 0), _RateLimited) as server:
        Thread(target=server.handle_request, daemon=True).start()
        with pytest.raises(OrderError, match="too many orders") as raised:
            Authority(f"http://127.0.0.1:{server.server_port}/").order(new_key(), ("a.example",))
    assert raised.value.retry_after == timedelta(hours=2)
