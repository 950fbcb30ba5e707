"""A node renews its own certificate, until its Node is deleted."""

import asyncio
import base64
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import pytest
from structlog.testing import capture_logs

from tests.support.waiting import eventually
from windlass.admission.chain import AdmissionChain
from windlass.api.config import ApiConfig
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.auth.authenticators import CertificateAuthenticator
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.auth.revocation import PREFIX, is_revoked, revocation_time
from windlass.certificates import BACKDATE, LIFETIME_SECONDS, LONG_BACKDATE
from windlass.client import Client
from windlass.client.asgi import InProcessTransport, peer_certificate
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnauthorizedError
from windlass.plugin.interfaces.authn import Credentials
from windlass.registry.backend import Backend, CacheReader
from windlass.serving.websocket import PEER_CERTIFICATE
from windlass.testing.kinds import builtin_scheme
from windlass_api.node_revocation.node_deletion import deletion_time, record_deletion
from windlass_api.node_revocation.pruning import INTERVAL_SECONDS, NodeRevocation
from windlass_hostagent.node.registration import RANGE_IN_USE, REVOKED, register_node
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

RENEWALS = "/apis/windlass.dev/v1/certificaterenewals"
NODE = {"user": "system:node:n1", "groups": ("system:nodes",)}
TURNS = 15
"""More iterations of the event loop than a registration or a deletion takes, so that every order of them occurs."""


@pytest.fixture
def config(tmp_path):
    return ApiConfig(pki_dir=str(CertificateAuthority(tmp_path / "pki").directory), certificate_seconds=600)


@pytest.fixture
def renew(api, tmp_path):
    async def renew(subject="system:node:n1", folder="pki", **who):
        path, _ = CertificateAuthority(tmp_path / folder, api.clock).issue("x", CertificateRequest(subject))
        body = {"spec": {"certificate": base64.b64encode(path.read_bytes()).decode()}}
        return await api.call("POST", RENEWALS, body, **(who or NODE))

    return renew


async def delete_node(api):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
    await api.ok("DELETE", "/api/v1/nodes/n1")
    await api.get("/api/v1/nodes")


def backend_of(api):
    scheme = builtin_scheme()
    return Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), CacheReader(api.cache, scheme))


async def test_a_node_renews_only_its_own_certificate_of_this_ca(renew, tmp_path):
    renewed = base64.b64decode((await renew()).json["status"]["certificate"])
    user, validity = CertificateAuthority(tmp_path / "pki").read_own(renewed)
    assert (user, validity.expires - validity.issued) == ("system:node:n1", timedelta(seconds=600))
    assert (await renew("system:node:n2")).status == 403
    assert (await renew("admin")).status == 403
    assert (await renew("admin", user="admin")).status == 403
    assert (await renew(folder="other")).status == 422


async def test_a_deleted_nodes_certificate_is_not_renewed(api, renew):
    assert (await renew()).status == 201
    await api.clock.advance(5)
    await delete_node(api)
    assert "was revoked when its Node was deleted" in (await renew()).json["message"]


def test_a_deletion_revokes_a_node_that_joined_before_the_clock_was_set_back():
    now = datetime(2026, 1, 1, 12, tzinfo=UTC)
    joined = {"annotations": {JOIN_KEY: "key"}, "creationTimestamp": "2026-01-01T11:00:00Z"}
    joined_later = joined | {"creationTimestamp": "2026-01-01T13:00:00Z"}
    assert deletion_time(now, {"metadata": joined}, None) == now + timedelta(seconds=1)
    assert deletion_time(now, {"metadata": joined | {"labels": {CONTROL_PLANE_LABEL: ""}}}, None) == now
    assert deletion_time(now, {"metadata": joined_later}, None) > now.replace(hour=13)
    assert deletion_time(now, {"metadata": joined}, now.replace(hour=13)) > now.replace(hour=13)


async def test_a_deletion_revokes_a_worker_that_joined_in_the_same_second(api):
    for _ in range(2):
        await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1", "annotations": {JOIN_KEY: "key"}}})
        issued = revocation_time(api.cache.lookup, "n1") or api.clock.now()  # as a join dates its certificate
        await api.ok("DELETE", "/api/v1/nodes/n1")
        await api.get("/api/v1/nodes")
        assert is_revoked(api.cache.lookup, "n1", issued)


async def test_a_failed_deletion_revokes_nothing_and_keeps_the_earlier_revocation(api, monkeypatch):
    first_deletion = api.clock.now()
    await delete_node(api)
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
    with monkeypatch.context() as patch:
        patch.setattr(api.store, "delete", AsyncMock(side_effect=StoreUnavailableError("no quorum")))
        for _ in range(2):
            await api.clock.advance(5)
            assert (await api.call("DELETE", "/api/v1/nodes/n1")).status == 503
            await api.get("/api/v1/nodes")
            assert revocation_time(api.cache.lookup, "n1") == first_deletion
    await api.clock.advance(5)
    await api.ok("DELETE", "/api/v1/nodes/n1")
    await api.get("/api/v1/nodes")
    assert revocation_time(api.cache.lookup, "n1") == api.clock.now()


async def test_a_node_with_a_finalizer_is_revoked_when_that_is_removed(api):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1", "finalizers": ["example.org/wait"]}})
    await api.ok("DELETE", "/api/v1/nodes/n1")
    assert await api.store.get(PREFIX + "n1") is None
    await api.patch("/api/v1/nodes/n1", {"metadata": {"finalizers": None}})
    await api.get("/api/v1/nodes")
    assert revocation_time(api.cache.lookup, "n1") == api.clock.now()


async def test_the_deletion_of_an_outdated_node_is_not_recorded(api):
    node = await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
    await api.patch("/api/v1/nodes/n1", {"metadata": {"labels": {"zone": "a"}}})
    with pytest.raises(RevisionMismatchError):
        await record_deletion(backend_of(api), node, int(node["metadata"]["resourceVersion"]))
    assert await api.store.get(PREFIX + "n1") is None


async def test_a_record_is_kept_until_its_certificates_have_expired(api):
    await delete_node(api)
    await api.clock.advance(LIFETIME_SECONDS - INTERVAL_SECONDS)
    pruning = asyncio.create_task(NodeRevocation(backend_of(api)).run())
    await after_turns(1, api.clock.advance(INTERVAL_SECONDS))
    await after_turns(TURNS, api.get("/api/v1/nodes"))
    assert api.cache.lookup(PREFIX + "n1")
    await eventually(lambda: not api.cache.lookup(PREFIX + "n1"), step=lambda: api.clock.advance(INTERVAL_SECONDS))
    pruning.cancel()


def certificate_of(issued, backdate=LONG_BACKDATE):
    times = {"notBefore": issued - backdate, "notAfter": issued + timedelta(days=365)}
    return peer_certificate(**NODE) | {key: f"{at:%b %d %H:%M:%S %Y} GMT" for key, at in times.items()}


@pytest.mark.parametrize("backdate", [BACKDATE, LONG_BACKDATE])
async def test_a_revoked_certificate_does_not_authenticate(api, backdate):
    def authenticate(issued):
        return CertificateAuthenticator(api.cache.lookup).authenticate(Credentials(certificate_of(issued, backdate)))

    before = api.clock.now() - timedelta(seconds=1)
    assert authenticate(before)
    await delete_node(api)
    assert authenticate(api.clock.now())
    with pytest.raises(UnauthorizedError, match=f"{REVOKED}; run `windlass join` with a new token"):
        authenticate(before)


async def after_turns(turns, action):
    for _ in range(turns):
        await asyncio.sleep(0)
    return await action


async def test_a_starting_agent_does_not_bring_back_its_deleted_node(api):
    transport = InProcessTransport(api.app, **NODE)
    transport._extensions[PEER_CERTIFICATE] = certificate_of(api.clock.now() - timedelta(seconds=1))
    wanted = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "labels": {}}, "spec": {}}
    outcomes = set()
    for head_start in range(-TURNS, TURNS):
        await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
        agent = asyncio.create_task(after_turns(-head_start, register_node(Client(transport), wanted, api.clock)))
        await after_turns(head_start, api.ok("DELETE", "/api/v1/nodes/n1"))
        await eventually(agent.done, step=lambda: api.clock.advance(1))
        outcomes.add(REVOKED in str(agent.exception()))
        assert (await api.call("GET", "/api/v1/nodes/n1")).status == 404, head_start
        await api.store.delete(PREFIX + "n1", revision=(await api.store.get(PREFIX + "n1")).revision)
    assert outcomes == {True, False}


async def test_a_revocation_ends_the_nodes_watches(api, monkeypatch):
    certificate = certificate_of(api.clock.now() - timedelta(seconds=1))
    scope = api.scope("GET", "/api/v1/nodes?watch=1")
    with monkeypatch.context() as patch:
        patch.setattr(api, "scope", lambda *_: scope | {"extensions": {PEER_CERTIFICATE: certificate}})
        async with api.watch("") as watch:
            patch.undo()
            await delete_node(api)
            await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "later"}})
            while event := await watch.next():
                assert event["object"]["metadata"]["name"] == "n1"


async def test_a_renewal_in_the_second_of_the_deletion_is_revoked_too(renew, tmp_path):
    renewed = base64.b64decode((await renew()).json["status"]["certificate"])
    _, validity = CertificateAuthority(tmp_path / "pki").read_own(renewed)
    assert validity.issued <= datetime.now(UTC) - timedelta(seconds=1)


async def test_a_node_registers_without_reserved_labels_and_keeps_those_that_it_has(api):
    client = Client(InProcessTransport(api.app, **NODE))
    labels = {"node-role.kubernetes.io/worker": "", "zone": "a"}
    wanted = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "labels": labels}, "spec": {}}
    with capture_logs() as logs:
        assert (await register_node(client, wanted, api.clock))["metadata"]["labels"] == {"zone": "a"}
        assert (await register_node(client, wanted, api.clock))["metadata"]["labels"] == {"zone": "a"}
    assert logs[0]["advice"].endswith("kubectl label --overwrite node n1 node-role.kubernetes.io/worker=")
    await api.patch("/api/v1/nodes/n1", {"metadata": {"labels": labels}})
    await api.get("/api/v1/nodes")
    with capture_logs() as logs:
        assert (await register_node(client, wanted, api.clock))["metadata"]["labels"] == labels
    assert not logs


async def test_a_node_registers_although_it_may_not_remove_a_former_provisioners_label(api):
    labels = {"k8s.io/hostpath": "provisioner", "example.org/disk": "provisioner"}
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1", "labels": labels}})
    wanted = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "labels": {}}, "spec": {}}
    with capture_logs() as logs:
        node = await register_node(Client(InProcessTransport(api.app, **NODE)), wanted, api.clock)
    assert list(node["metadata"]["labels"]) == ["k8s.io/hostpath"]
    assert logs[0]["advice"].endswith("node n1 k8s.io/hostpath-")


async def test_a_node_cannot_take_another_nodes_pod_range(api):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n2"}, "spec": {"podCIDR": "10.244.0.0/23"}})
    await api.get("/api/v1/nodes")
    taken = await api.call(
        "POST", "/api/v1/nodes", {"metadata": {"name": "n1"}, "spec": {"podCIDR": "10.244.1.0/24"}}, **NODE
    )
    assert (taken.status, RANGE_IN_USE + " n2" in taken.json["message"]) == (403, True)
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}, "spec": {"podCIDR": "10.244.2.0/24"}}, **NODE)


async def test_a_deletion_revokes_a_certificate_that_a_fast_clock_has_renewed(api, renew, tmp_path):
    api.clock.jump((datetime.now(UTC) - api.clock.now()).total_seconds() - 86400)  # the CA uses the machine's clock
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1", "annotations": {JOIN_KEY: "key"}}})
    renewed = base64.b64decode((await renew()).json["status"]["certificate"])
    issued = CertificateAuthority(tmp_path / "pki").read_own(renewed)[1].issued
    await api.get("/api/v1/nodes")
    assert not is_revoked(api.cache.lookup, "n1", api.clock.now())
    await api.ok("DELETE", "/api/v1/nodes/n1")
    await api.get("/api/v1/nodes")
    assert is_revoked(api.cache.lookup, "n1", issued)


async def test_a_clock_that_is_a_year_fast_for_one_round_ends_no_revocation(api):
    await delete_node(api)
    pruning = NodeRevocation(backend_of(api))
    for seconds in (2 * LIFETIME_SECONDS, -2 * LIFETIME_SECONDS):
        api.clock.jump(seconds)
        await pruning._prune()
    assert await api.store.get(PREFIX + "n1")
