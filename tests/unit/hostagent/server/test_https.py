"""The agent's server over real mutual TLS: who gets in, and what they get."""

import asyncio
import datetime as dt
import json
import ssl

import aiohttp
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID
from prometheus_client import CollectorRegistry
from yarl import URL

from windlass.clock import SystemClock
from windlass.errors import RuntimeDriverError, UnauthorizedError
from windlass.plugin.interfaces.runtime import ContainerConfig, LogLine, SandboxConfig
from windlass.serving.listener import bind
from windlass_hostagent.node.maintenance import no_volumes
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE, LABEL_UID
from windlass_hostagent.server.access import Access
from windlass_hostagent.server.app import build_app
from windlass_hostagent.server.https import make_config, serve
from windlass_hostagent.stats.collector import StatsCollector
from windlass_runtime.hollow.driver import build

LABELS = {LABEL_NAME: "web", LABEL_NAMESPACE: "default", LABEL_UID: "u1"}


def _issue(path, name, common_name, organisation="", issuer=None):
    key = ec.generate_private_key(ec.SECP256R1())
    attributes = [x509.NameAttribute(NameOID.COMMON_NAME, common_name)]
    if organisation:
        attributes.append(x509.NameAttribute(NameOID.ORGANIZATION_NAME, organisation))
    subject = x509.Name(attributes)
    now = dt.datetime.now(dt.UTC)
    builder = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer[0].subject if issuer else subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - dt.timedelta(hours=1))
        .not_valid_after(now + dt.timedelta(days=1))
        .add_extension(x509.BasicConstraints(ca=issuer is None, path_length=None), critical=True)
        # Python verifies strictly since 3.13.
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key((issuer[1] if issuer else key).public_key()),
            critical=False,
        )
        .add_extension(
            x509.KeyUsage(True, False, False, False, False, issuer is None, False, False, False), critical=True
        )
    )
    certificate = builder.sign(issuer[1] if issuer else key, hashes.SHA256())
    (path / f"{name}.crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    (path / f"{name}.key").write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return certificate, key


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    path = tmp_path_factory.mktemp("pki")
    authority = _issue(path, "ca", "test-ca")
    _issue(path, "node", "node", issuer=authority)
    _issue(path, "apiserver", "system:apiserver", "system:masters", issuer=authority)
    _issue(path, "stranger", "system:node:other", "system:nodes", issuer=authority)
    return path


def client_context(pki, identity):
    context = ssl.create_default_context(cafile=str(pki / "ca.crt"))
    context.check_hostname = False
    if identity:
        context.load_cert_chain(pki / f"{identity}.crt", pki / f"{identity}.key")
    return context


PODS = [{"metadata": {"name": "web", "namespace": "default", "uid": "u1"}, "spec": {"containers": []}}]


class Tokens:
    """The token `metrics` may get nodes/metrics of n1, and so on."""

    async def check(self, authorization, attributes):
        wanted = attributes["resourceAttributes"]
        if (authorization, wanted["name"]) != (f"Bearer {wanted['subresource']}", "n1"):
            raise UnauthorizedError("Unauthorized")


class Pods:
    def __init__(self):
        self.entries = {"slow": {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff"}}}}

    def sandbox_ids(self, _namespace, _name):
        return None

    def status(self, _namespace, name, _uid=""):
        return {"containerStatuses": [self.entries[name]]} if name in self.entries else {}

    def pods(self):
        return [{"metadata": {"name": "web"}}]


@pytest.fixture
def pods():
    return Pods()


@pytest.fixture
def runtime():
    return build({"output": "one\ntwo", "local_images": ["app"]})


@pytest.fixture
async def server(pki, pods, runtime):
    sandbox = await runtime.run_pod_sandbox(SandboxConfig("web", "default", "u1", labels=LABELS))
    container = await runtime.create_container(sandbox, ContainerConfig("main", 0, "app", labels=LABELS))
    await runtime.start_container(container)
    listener = bind("127.0.0.1", 0)
    collector = StatsCollector(
        node_name="n1", data_dir=pki, runtime=runtime, clock=SystemClock(), pods=lambda: PODS, volumes=no_volumes
    )
    options = {"access": Access("n1", Tokens()), "daemon_logs": pki, "flags": {"max_pods": 7}}
    app = build_app(runtime, pods, SystemClock(), CollectorRegistry(), collector, pki, **options)
    config = make_config(app, (pki / "node.crt", pki / "node.key", pki / "ca.crt"))
    task = asyncio.ensure_future(serve(config, listener))
    yield f"https://127.0.0.1:{listener.getsockname()[1]}"
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    listener.close()


async def ask(server, pki, identity, path):
    connector = aiohttp.TCPConnector(ssl=client_context(pki, identity))
    async with aiohttp.ClientSession(connector=connector) as session, session.get(server + path) as answer:
        return answer.status, await answer.text()


@pytest.mark.parametrize(
    "path", ["/pods", "/metrics", "/stats/summary", "/containerLogs/default/web/main", "/debug/pprof"]
)
async def test_without_a_certificate_only_health(server, pki, path):
    assert (await ask(server, pki, "", "/healthz")) == (200, "ok")
    assert (await ask(server, pki, "", path))[0] == 401


async def test_another_nodes_certificate_is_rejected(server, pki):
    status, body = await ask(server, pki, "stranger", "/pods")
    assert status == 403
    assert '"reason":"Forbidden"' in body


async def test_the_api_server_reads_logs(server, pki):
    assert await ask(server, pki, "apiserver", "/containerLogs/default/web/main") == (200, "one\ntwo\n")
    assert await ask(server, pki, "apiserver", "/containerLogs/default/web/main?tailLines=1") == (200, "two\n")


@pytest.mark.parametrize("name", ["other", "..%2f..%2fetc", "%2e%2e"])
async def test_unknown_containers_are_404(server, pki, name):
    assert (await ask(server, pki, "apiserver", f"/containerLogs/default/web/{name}"))[0] == 404


async def test_previous_without_one_is_400(server, pki):
    status, body = await ask(server, pki, "apiserver", "/containerLogs/default/web/main?previous=true")
    assert status == 400
    assert "previous terminated container" in body


@pytest.mark.parametrize("query", ["", "?follow=true"])
async def test_a_log_that_the_runtime_cuts_stays_incomplete(server, pki, runtime, monkeypatch, query):
    async def container_logs(*_, **__):
        yield LogLine("", "stdout", b"one\n")
        raise RuntimeDriverError("the daemon has died")

    monkeypatch.setattr(runtime, "container_logs", container_logs)
    with pytest.raises(aiohttp.ClientPayloadError):
        await ask(server, pki, "apiserver", f"/containerLogs/default/web/main{query}")


async def test_the_status_selects_the_attempt(server, pki, pods, runtime):
    """During a back-off, the previous attempt is the one that has just crashed."""
    path, [container] = "/containerLogs/default/web/main", await runtime.list_containers()
    pods.entries["web"] = {"name": "main", "state": {"waiting": {"reason": "ContainerCreating"}}}
    assert (await ask(server, pki, "apiserver", path))[0] == 400
    pods.entries["web"]["lastState"] = {"terminated": {"containerID": f"hollow://{container.id}"}}
    for query in ("", "?previous=true"):
        assert await ask(server, pki, "apiserver", path + query) == (200, "one\ntwo\n")


async def test_bad_parameters_are_400(server, pki):
    assert (await ask(server, pki, "apiserver", "/containerLogs/default/web/main?tailLines=x"))[0] == 400


async def test_pods_and_metrics(server, pki):
    assert '"kind":"PodList"' in (await ask(server, pki, "apiserver", "/pods"))[1]
    assert (await ask(server, pki, "apiserver", "/metrics"))[0] == 200


async def test_the_summary_shows_node_and_pods(server, pki):
    status, text = await ask(server, pki, "apiserver", "/stats/summary")
    assert status == 200
    summary = json.loads(text)
    assert summary["node"]["nodeName"] == "n1"
    assert summary["node"]["memory"]["workingSetBytes"] > 0
    assert [p["podRef"]["name"] for p in summary["pods"]] == ["web"]
    assert [c["name"] for c in summary["pods"][0]["containers"]] == ["main"]


async def test_a_waiting_container_reports_its_reason(server, pki):
    status, body = await ask(server, pki, "apiserver", "/containerLogs/default/slow/main")
    assert status == 400
    assert 'container \\"main\\" in pod \\"slow\\" is waiting to start: ImagePullBackOff' in body


@pytest.mark.parametrize(
    ("token", "path", "status"),
    [
        ("metrics", "/metrics", 200),
        ("metrics", "/metrics/cadvisor", 200),
        ("metrics", "/metrics/resource", 200),
        ("metrics", "/stats/summary", 401),
        ("stats", "/stats/summary", 200),
        ("pods", "/pods", 401),
        ("metrics", "/metrics/../pods", 404),
    ],
)
async def test_tokens_open_only_metrics_and_stats(server, pki, token, path, status):
    connector, headers = aiohttp.TCPConnector(ssl=client_context(pki, "")), {"Authorization": f"Bearer {token}"}
    async with aiohttp.ClientSession(connector=connector, headers=headers) as session:
        async with session.get(URL(server + path, encoded=True)) as response:
            assert response.status == status


async def test_a_scrape_has_the_last_sample_while_the_runtime_lists_nothing(server, pki, runtime, monkeypatch):
    async def fail():
        raise RuntimeDriverError("the daemon is restarting")

    monkeypatch.setattr(runtime, "list_containers", fail)
    status, body = await ask(server, pki, "apiserver", "/metrics/cadvisor")
    assert status == 200
    assert "container_memory_working_set_bytes{" in body


@pytest.mark.parametrize(("identity", "code"), [(None, 401), ("stranger", 403), ("apiserver", 200)])
async def test_daemon_logs_need_the_api_servers_certificate(server, pki, identity, code):
    assert (await ask(server, pki, identity, "/logs/"))[0] == code


async def test_flagz_and_statusz(server, pki):
    assert await ask(server, pki, "apiserver", "/flagz") == (200, "kubelet flagz\n\nmax_pods: 7\n")
    assert "\nuptimeSeconds: " in (await ask(server, pki, "apiserver", "/statusz"))[1]
    assert (await ask(server, pki, "stranger", "/flagz"))[0] == 403
