"""Every TLS client trusts what a program in Go trusts. tests/integration/plugins/cli/test_trust.py checks the cases with kubectl."""

import base64
import re
import socket
import ssl

import pytest
import yaml

from tests.support.repository import ROOT
from tests.support.trust import CASES, create_cases, serving
from windlass.client.kubeconfig import load_kubeconfig
from windlass.errors import WindlassError
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.tls import TlsHandler, tls_context
from windlass.tls import client_context, unverified_context
from windlass_api.aggregation import front_proxy
from windlass_api.webhooks import caller
from windlass_network.acme import authority
from windlass_oci.registries import transport
from windlass_storage.remote.filesystem import webdav


@pytest.fixture(scope="module")
def cases(tmp_path_factory):
    return create_cases(tmp_path_factory.mktemp("trust"))


def handshake(context, port):
    context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost").close()


def encoded(bundle):
    return base64.b64encode(bundle.read_bytes()).decode()


def kubeconfig(bundle, port):
    cluster = {"server": f"https://localhost:{port}", "certificate-authority": bundle.name}
    config = {
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"token": "t"}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    bundle.with_suffix(".kubeconfig").write_text(yaml.safe_dump(config))
    handshake(load_kubeconfig(bundle.with_suffix(".kubeconfig")).reloader.current, port)


def kazoo(bundle, port):
    handler = TlsHandler(tls_context(ZooKeeperSettings(ca=str(bundle))))
    handler.create_connection(address=("127.0.0.1", port), hostname="localhost", timeout=60, use_ssl=True).close()


def acme(bundle, port):
    network = authority._Network(authority._load_account_key(authority.new_key()), str(bundle))
    with network.session:
        network.get(f"https://localhost:{port}/")


CLIENTS = {
    "kubeconfig": kubeconfig,
    "kazoo": kazoo,
    "acme": acme,
    "webhook": lambda bundle, port: handshake(caller._tls_context(encoded(bundle)), port),
    "aggregator": lambda bundle, port: handshake(front_proxy.tls_context({"caBundle": encoded(bundle)}, ""), port),
    "registry": lambda bundle, port: handshake(transport._tls_context(str(bundle)), port),
}


def connects(client, case):
    with serving(case) as port:
        try:
            client(case.bundle, port)
        except OSError, WindlassError, caller.WebhookError:
            return False
    return True


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.openssl
def test_a_client_trusts_what_go_trusts(cases, client, monkeypatch):
    monkeypatch.setenv("no_proxy", "localhost")
    results = {name: connects(CLIENTS[client], case) for name, case in cases.items()}
    assert results == {name: case.is_trusted for name, case in cases.items()}


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.openssl
def test_a_bundle_replaces_the_systems_cas_except_for_a_registry(cases, client, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(cases["a root without key usage"].bundle))
    caller._tls_context.cache_clear()
    assert connects(CLIENTS[client], cases["another root"]) is (client == "registry")


@pytest.mark.openssl
def test_without_a_bundle_the_systems_cas_are_trusted(cases, monkeypatch):
    case = cases["an intermediate alone"]
    with serving(case) as port:
        with pytest.raises(ssl.SSLCertVerificationError):
            handshake(client_context(), port)
        monkeypatch.setenv("SSL_CERT_FILE", str(case.bundle))
        handshake(client_context(), port)


@pytest.mark.parametrize("bundle", [" ", "é", "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----"])
def test_a_bundle_without_certificates_is_an_error(bundle):
    with pytest.raises(OSError, match="it has no PEM certificate"):
        client_context(bundle)


@pytest.mark.openssl
def test_an_unverified_context_accepts_every_server(cases):
    assert all(connects(lambda _, port: handshake(unverified_context(), port), cases[name]) for name in CASES)


def test_the_webdav_shortcut_sends_its_password_to_no_server_that_rclone_rejects(cases, monkeypatch):
    def client(bundle, port):
        monkeypatch.setenv("SSL_CERT_FILE", str(bundle))
        handshake(webdav._tls_context.__wrapped__(), port)

    trusted = {name for name, case in cases.items() if connects(client, case)}
    assert "a root, through an intermediate" in trusted
    assert [name for name in trusted if not cases[name].is_trusted] == []


def test_no_other_module_builds_a_client_context():
    builder = re.compile(r"create_default_context|PROTOCOL_TLS_CLIENT|CERT_NONE")
    sources = [path for part in ("core", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py")]
    sources = [path for path in sources if path.parent.name != "pod"]  # scripts for images that lack Windlass
    sources.remove(ROOT / "plugins/storage/windlass_storage/remote/filesystem/webdav.py")  # it has the preceding test
    assert [path for path in sources if builder.search(path.read_text())] == [ROOT / "core/windlass/tls.py"]
