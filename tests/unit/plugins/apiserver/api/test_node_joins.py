"""A machine that nobody knows yet gets a node's certificate, and nothing that is somebody else's."""

import base64
import ssl
from datetime import UTC, datetime

import pytest

from windlass.api.config import ApiConfig
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.auth.pki import CertificateAuthority, signing_request
from windlass.auth.revocation import is_revoked
from windlass.certificates import certified_hosts
from windlass_api.certificates.api_hosts import addresses_of
from windlass_api.joins.node_joins import NodeJoinHandler
from windlass_hostlib.encryption import TRUSTED

JOINS = "/apis/windlass.dev/v1/nodejoins"
BOOTSTRAPPER = {"user": "system:bootstrap:abcdef", "groups": ("system:bootstrappers", "system:authenticated")}


@pytest.fixture
def pki(tmp_path):
    return CertificateAuthority(tmp_path / "pki").directory


@pytest.fixture
def config(pki):
    return ApiConfig(pki_dir=str(pki), host="192.0.2.1", service_cidrs=("10.96.0.0/12",))


@pytest.fixture
def join(api, tmp_path):
    async def ask(name="new", addresses=("192.0.2.7",), machine="one", path=JOINS):
        directory = tmp_path / machine
        directory.mkdir(exist_ok=True)
        request = base64.b64encode(signing_request(directory, "node")).decode()
        spec = {"request": request, "addresses": list(addresses)}
        return await api.call("POST", path, {"metadata": {"name": name}, "spec": spec}, **BOOTSTRAPPER)

    return ask


async def test_the_certificate_is_for_the_node_and_its_addresses(api, join, tmp_path, pki):
    answer = await join()
    assert answer.status == 201
    path = tmp_path / "node.crt"
    path.write_bytes(base64.b64decode(answer.json["status"]["certificate"]))
    shown = ssl._ssl._test_decode_cert(str(path))
    assert shown["subject"] == ((("organizationName", "system:nodes"),), (("commonName", "system:node:new"),))
    assert shown["subjectAltName"] == (("IP Address", "192.0.2.7"),)
    context = ssl.create_default_context(cafile=pki / "ca.crt")
    context.load_cert_chain(path, tmp_path / "one/node.key")
    assert (await api.get("/api/v1/nodes/new"))["metadata"]["name"] == "new"


async def test_a_name_belongs_to_the_first_machine_which_may_join_again(api, join):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "old"}})
    refused = await join("old")
    assert (refused.status, refused.json["message"]) == (409, 'nodes "old" already exists')
    assert (await join()).status == 201
    assert (await join()).status == 201
    assert (await join(machine="two", addresses=("192.0.2.8",))).status == 409


async def test_a_dry_run_gets_no_certificate(api, join):
    tried = await join(path=f"{JOINS}?dryRun=All")
    assert (tried.status, tried.json["status"]) == (201, {"source": "127.0.0.1"})
    assert (await api.call("GET", "/api/v1/nodes/new")).status == 404


async def test_a_dry_run_shows_whether_the_network_is_trusted(api, join):
    namespace = await api.get("/api/v1/namespaces/kube-system")
    annotated = {"metadata": {**namespace["metadata"], "annotations": {TRUSTED: "true"}}}
    await api.ok("PUT", "/api/v1/namespaces/kube-system", namespace | annotated)
    assert (await join(path=f"{JOINS}?dryRun=All")).json["status"]["trustedNetwork"] == "true"


async def test_an_address_is_reserved_before_its_agent_reports(api, join):
    assert (await join()).status == 201
    refused = await join("second", machine="two")
    assert (refused.status, "the address of node new" in refused.json["message"]) == (422, True)


@pytest.mark.parametrize(
    ("address", "why"),
    [
        ("127.0.0.1", "cannot reach"),
        ("192.0.2.1", "in use by the cluster"),
        ("10.96.0.1", "in use by the cluster"),
        ("192.0.2.9", "the address of node other"),
        ("nonsense", "must be an IP address"),
        ("2001:db8::9%x", "must be an IP address"),
        ("::ffff:10.96.0.1", "in use by the cluster"),
        ("::ffff:192.0.2.9", "the address of node other"),
    ],
)
async def test_an_address_in_use_is_rejected(api, join, address, why):
    """With the certificate of an address the API server would take this node for whoever is there."""
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "other"}})
    status = {"addresses": [{"type": "InternalIP", "address": "192.0.2.9"}]}
    await api.patch("/api/v1/nodes/other/status", {"status": status})
    answer = await join(addresses=(address,))
    assert answer.status == 422
    assert why in answer.json["message"]
    assert (await api.call("GET", "/api/v1/nodes/new")).status == 404


async def test_a_request_without_its_key_is_rejected(api):
    spec = {"request": base64.b64encode(b"-----BEGIN").decode(), "addresses": ["192.0.2.7"]}
    answer = await api.call("POST", JOINS, {"metadata": {"name": "new"}, "spec": spec}, **BOOTSTRAPPER)
    assert answer.status == 422


async def test_a_token_is_good_for_nothing_else(api):
    for method, path in (("GET", "/api/v1/nodes"), ("GET", "/api/v1/namespaces/kube-system/secrets"), ("GET", JOINS)):
        assert (await api.call(method, path, **BOOTSTRAPPER)).status == 403


async def test_anonymous_users_may_read_only_cluster_info(api):
    path = "/api/v1/namespaces/kube-public/configmaps"
    for name in ("cluster-info", "other"):
        await api.ok("POST", path, {"metadata": {"name": name}})
    assert (await api.call("GET", f"{path}/cluster-info", user="")).status == 200
    assert (await api.call("GET", f"{path}/other", user="")).status == 401
    assert (await api.call("DELETE", f"{path}/cluster-info", user="")).status == 403


async def test_no_certificate_is_issued_for_another_api_servers_address(api, join):
    subsets = [{"addresses": [{"ip": "192.0.2.7"}], "ports": [{"port": 6443}]}]
    await api.ok(
        "POST", "/api/v1/namespaces/default/endpoints", {"metadata": {"name": "kubernetes"}, "subsets": subsets}
    )
    refused = await join()
    assert (refused.status, "in use by the cluster" in refused.json["message"]) == (422, True)


async def test_a_repeated_join_gets_only_the_addresses_of_its_node(join):
    assert (await join(addresses=("192.0.2.7", "2001:db8::7"))).status == 201
    assert (await join(addresses=("2001:DB8:0::7",))).status == 201
    refused = await join(addresses=("192.0.2.7", "192.0.2.8"))
    assert refused.status == 409
    assert "has joined without the address 192.0.2.8" in refused.json["message"]


async def test_a_node_may_move_to_the_address_from_which_it_connects(api, join, monkeypatch):
    assert (await join()).status == 201
    scope = api.scope
    monkeypatch.setattr(api, "scope", lambda *args, **who: scope(*args, **who) | {"client": ("192.0.2.8", 40000)})
    assert (await join(addresses=("192.0.2.8",), machine="two")).status == 409
    assert (await join(addresses=("192.0.2.9",))).status == 409
    assert (await join(addresses=("192.0.2.8",))).status == 201


@pytest.mark.parametrize(("first", "second"), [("::ffff:192.0.2.7", "192.0.2.7"), ("2001:DB8:0::7", "2001:db8::7")])
async def test_an_address_is_taken_however_it_was_spelt(join, first, second):
    assert (await join(addresses=(first,))).status == 201
    assert (await join("second", addresses=(second,), machine="two")).status == 422


async def test_a_deletion_revokes_a_join_that_was_repeated_before_the_clock_was_set_back(api, join, pki):
    api.clock.jump((datetime.now(UTC) - api.clock.now()).total_seconds() - 86400)  # the CA uses the machine's clock
    await join()
    issued = (
        CertificateAuthority(pki).read_own(base64.b64decode((await join()).json["status"]["certificate"]))[1].issued
    )
    await api.ok("DELETE", "/api/v1/nodes/new")
    await api.get("/api/v1/nodes")
    assert is_revoked(api.cache.lookup, "new", issued)


@pytest.fixture
def move(api, tmp_path, monkeypatch):
    """Send the request of a node that connects from an address."""
    scope = api.scope

    async def ask(address, *, source="", name="new", user="system:node:new", machine="one"):
        client = {"client": (source or address, 40000)}
        monkeypatch.setattr(api, "scope", lambda *args, **who: scope(*args, **who) | client)
        request = base64.b64encode(signing_request(tmp_path / machine, "node")).decode()
        body = {"metadata": {"name": name}, "spec": {"request": request, "addresses": [address]}}
        return await api.call("POST", JOINS, body, user=user, groups=("system:nodes", "system:authenticated"))

    return ask


async def report(api, name, ready):
    await api.patch(f"/api/v1/nodes/{name}/status", {"status": {"conditions": [{"type": "Ready", "status": ready}]}})


async def addresses(api, name):
    return addresses_of(await api.get(f"/api/v1/nodes/{name}"))


async def test_a_node_moves_without_a_token_to_where_it_connects_from(api, join, move):
    await join()
    assert (await move("192.0.2.9", source="192.0.2.8")).status == 409
    moved = await move("192.0.2.8")
    assert certified_hosts(base64.b64decode(moved.json["status"]["certificate"])) == ["192.0.2.8"]
    assert await addresses(api, "new") == {"192.0.2.8"}


async def test_a_node_gets_no_other_name_or_key_and_creates_no_node(api, join, move):
    assert (await join("other", addresses=("192.0.2.6",))).status == 201
    assert (await move("192.0.2.8")).status == 404
    await join()
    await join("third", addresses=("192.0.2.5",), machine="two")
    assert (await move("192.0.2.8", name="other")).status == 403
    assert (await move("192.0.2.8", name="unused")).status == 403
    assert (await move("192.0.2.8", machine="two")).status == 403


@pytest.mark.parametrize("address", ["192.0.2.1", "10.96.0.9", "10.244.3.9"])
async def test_a_node_does_not_move_to_an_address_of_the_cluster(api, join, move, address):
    await join()
    await api.patch("/api/v1/nodes/new", {"spec": {"podCIDR": "10.244.3.0/24", "podCIDRs": ["10.244.3.0/24"]}})
    assert (await move(address)).status == 422


async def test_two_nodes_swap_addresses_only_once_they_are_lost(api, join, move):
    await join()
    await join("other", addresses=("192.0.2.8",), machine="two")
    assert (await move("192.0.2.8")).status == 422
    for ready in ("True", "False"):
        await report(api, "other", ready)
        assert "it is the address of node other" in (await move("192.0.2.8")).json["message"]
    await report(api, "other", "Unknown")
    assert (await move("192.0.2.8", source="192.0.2.7")).status == 422
    assert (await move("192.0.2.8")).status == 201
    assert await addresses(api, "other") == set()
    assert (await move("192.0.2.7", name="other", user="system:node:other", machine="two")).status == 201
    assert (await addresses(api, "new"), await addresses(api, "other")) == ({"192.0.2.8"}, {"192.0.2.7"})


async def test_a_lost_control_plane_keeps_its_address(api, join, move):
    await join()
    await join("other", addresses=("192.0.2.8",), machine="two")
    await api.patch("/api/v1/nodes/other", {"metadata": {"labels": {CONTROL_PLANE_LABEL: ""}}})
    await report(api, "other", "Unknown")
    assert (await move("192.0.2.8")).status == 422


async def test_a_token_does_not_move_a_ready_node(api, join, monkeypatch):
    await join()
    await report(api, "new", "True")
    scope = api.scope
    monkeypatch.setattr(api, "scope", lambda *args, **who: scope(*args, **who) | {"client": ("192.0.2.8", 40000)})
    assert "may be a copy" in (await join(addresses=("192.0.2.8",))).json["message"]
    await report(api, "new", "Unknown")
    assert (await join(addresses=("192.0.2.8",))).status == 201


async def test_a_node_that_returns_during_a_move_keeps_its_address(api, join, move, monkeypatch):
    await join()
    await join("other", addresses=("192.0.2.8",), machine="two")
    await report(api, "other", "True")
    monkeypatch.setattr(NodeJoinHandler, "_address_errors", lambda *_: [])  # it was lost when the request was checked
    assert (await move("192.0.2.8")).status == 409
    assert await addresses(api, "other") == {"192.0.2.8"}


async def test_only_the_condition_ready_makes_a_node_lost(api, join, move):
    await join()
    await join("other", addresses=("192.0.2.8",), machine="two")
    conditions = [{"type": "MemoryPressure", "status": "Unknown"}, {"type": "Ready", "status": "True"}]
    await api.patch("/api/v1/nodes/other/status", {"status": {"conditions": conditions}})
    assert (await move("192.0.2.8")).status == 422
