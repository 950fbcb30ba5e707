"""What the API server says to and of the servers of aggregated APIs."""

import json
from types import SimpleNamespace

import pytest

from windlass.admission.chain import AdmissionChain
from windlass.api.config import ApiConfig
from windlass.api.http.response import Stream
from windlass.auth.pki import CertificateAuthority, issue_front_proxy
from windlass.plugin.interfaces.authn import UserInfo
from windlass.registry.backend import Backend, CacheReader
from windlass.serving.links import StreamAbortedError
from windlass.testing.kinds import builtin_scheme
from windlass_api.aggregation import api_services
from windlass_api.aggregation.aggregation import Aggregation, Availability
from windlass_api.aggregation.api_services import ApiServiceController
from windlass_api.aggregation.front_proxy import identity_headers, merged_settings, own_settings
from windlass_api.aggregation.remote import read_resources
from windlass_api.resource_metrics.v1beta1 import NODE_METRICS

SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"


def api_service(group, version="v1", priority=100, **spec):
    service = {"namespace": "default", "name": "x"}
    return {"metadata": {"name": f"{version}.{group}"},
            "spec": {"group": group, "version": version, "groupPriorityMinimum": priority, "versionPriority": 1, "service": service, **spec}}  # fmt: skip


@pytest.fixture
def aggregation(api):
    return Aggregation(builtin_scheme(), api.cache, ApiConfig(), [NODE_METRICS])


@pytest.fixture
def upkeep(api, aggregation):
    scheme = builtin_scheme()
    return ApiServiceController(
        Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), CacheReader(api.cache, scheme)),
        aggregation,
        ApiConfig(),
    )


def test_the_user_is_forwarded_in_headers():
    user = UserInfo("ann", ("a", "b"), "7", extra={"example.org/the key%": ["1", "2"]})
    assert identity_headers(user) == [
        ("X-Remote-User", "ann"), ("X-Remote-Uid", "7"), ("X-Remote-Group", "a"), ("X-Remote-Group", "b"),
        ("X-Remote-Extra-example.org%2Fthe%20key%25", "1"), ("X-Remote-Extra-example.org%2Fthe%20key%25", "2"),
    ]  # fmt: skip


def test_api_servers_with_other_authorities_are_trusted_beside_each_other(tmp_path):
    settings = []
    for name in ("one", "two"):
        authority = CertificateAuthority(tmp_path / name)
        issue_front_proxy(authority.directory)
        settings.append(own_settings(str(authority.certificate_path), str(authority.directory / "front-proxy")))
    one, two = settings
    both = merged_settings(two, merged_settings(one, {}))
    assert (
        both["requestheader-client-ca-file"]
        == one["requestheader-client-ca-file"] + two["requestheader-client-ca-file"]
    )
    assert merged_settings(one, both) == merged_settings(two, both) == both


def test_a_discovery_document_is_read_into_the_aggregated_form():
    listed = [
        {"name": "cones/scale", "kind": "Scale", "group": "autoscaling", "version": "v1", "verbs": ["get"]},
        {"name": "cones", "kind": "Cone", "namespaced": True, "verbs": ["get"], "shortNames": ["co"]},
        {"name": "lost/status", "kind": "Lost", "verbs": ["get"]},
    ]
    (cones,) = read_resources(json.dumps({"resources": listed}).encode(), "x.example.org", "v1")
    assert (cones["resource"], cones["scope"], cones["shortNames"]) == ("cones", "Namespaced", ["co"])
    assert cones["responseKind"] == {"group": "x.example.org", "version": "v1", "kind": "Cone"}
    assert cones["subresources"][0]["responseKind"] == {"group": "autoscaling", "version": "v1", "kind": "Scale"}


@pytest.mark.parametrize(
    "body", [b"<html>", b"[]", b"{}", b'{"resources": [{}]}', b'{"resources": [{"name": 1}]}', b'{"resources": 1}']
)
def test_an_invalid_discovery_document_is_rejected(body):
    with pytest.raises(ValueError):
        read_resources(body, "x.example.org", "v1")


async def test_while_nothing_changes_nothing_is_written(api, upkeep):
    await api.ok("POST", SERVICES, api_service("x.example.org"))
    await api.ok("POST", SERVICES, api_service("y.example.org", service=None))
    await api.ok("POST", SERVICES, api_service("metrics.k8s.io", "v1beta1"))
    await api.ok("POST", SERVICES, api_service("apps"))
    await api.get(SERVICES)
    await upkeep.once()
    found = (await api.get(SERVICES))["items"]
    said = {one["metadata"]["name"]: one["status"]["conditions"][0] for one in found}
    assert {name: one["reason"] for name, one in said.items()} == {
        "v1.apps": "Local", "v1.x.example.org": "ServiceNotFound", "v1.y.example.org": "Local", "v1beta1.metrics.k8s.io": "Local",
    }  # fmt: skip
    assert said["v1.apps"]["message"] == "apps/v1 is served by this API server itself; the Service is not used"
    await upkeep.once()
    assert (await api.get(SERVICES))["items"] == found


async def test_its_status_can_be_written(api):
    """C029: objects and status can be patched and updated."""
    made = await api.ok("POST", SERVICES, api_service("x.example.org"))
    where = f"{SERVICES}/v1.x.example.org"
    condition = {"type": "Checked", "status": "True"}
    patched = await api.patch(f"{where}/status", {"status": {"conditions": [condition]}}, kind="strategic-merge-patch")
    assert patched["status"]["conditions"] == [{**condition, "lastTransitionTime": None}]
    assert (await api.ok("PUT", f"{where}/status", {**patched, "status": {}}))["status"] == {}
    assert (await api.patch(where, {"spec": {"versionPriority": 7}}))["spec"] == {**made["spec"], "versionPriority": 7}


async def test_groups_are_listed_by_their_priority(api, aggregation):
    for made in (api_service("a.org"), api_service("b.org", "v1beta1", 200), api_service("b.org", "v1", 50)):
        await api.ok("POST", SERVICES, made)
    await api.get(SERVICES)
    aggregation.record(("a.org", "v1"), Availability("Passed", "", [], "/openapi/v3/apis/a.org/v1"))
    assert [(one.group, one.version, one.document["freshness"]) for one in aggregation.remote_versions()] == [
        ("b.org", "v1", "Stale"), ("b.org", "v1beta1", "Stale"), ("a.org", "v1", "Current"),
    ]  # fmt: skip
    groups = [one["name"] for one in (await api.get("/apis"))["groups"]]
    own = [name for name in groups if name.endswith(".windlass.dev")]
    assert groups[groups.index("b.org") :] == ["b.org", "a.org", *own]


async def test_an_unchecked_one_from_a_backup_stops_nothing(api, upkeep):
    await api.store.create(
        "apiregistration.k8s.io/apiservices/_/v1.x", b'{"metadata":{"name":"v1.x"},"spec":{"service":{}}}'
    )
    assert len((await api.get(SERVICES))["items"]) == 1
    await upkeep.once()
    assert "status" not in (await api.get(SERVICES))["items"][0]


async def test_a_server_that_vanishes_during_its_check_is_unavailable(upkeep, aggregation, monkeypatch):
    async def vanish(_send):
        raise StreamAbortedError("connection lost")

    async def forward(_service, _request):
        return Stream(vanish, "application/json")

    monkeypatch.setattr(aggregation, "forward", forward)
    found = await upkeep._discover(api_service("example.com"))
    assert found.reason == "FailedDiscoveryCheck"
    assert found.message.endswith("the response is truncated: connection lost")


async def test_a_version_is_in_discovery_before_its_first_request_is_forwarded(api, upkeep, aggregation, monkeypatch):
    freshness = {}

    async def send_resources(send):
        await send(b'{"resources": []}')

    async def forward(_service, request):
        (version,) = aggregation.remote_versions()
        freshness[request.path] = version.document["freshness"]
        return Stream(send_resources, "application/json")

    monkeypatch.setattr(aggregation, "forward", forward)
    monkeypatch.setattr(api_services, "address_of", lambda *_: "192.0.2.1:443")
    monkeypatch.setattr("windlass_api.aggregation.aggregation.respond", lambda *_: None)
    await api.ok("POST", SERVICES, api_service("x.example.org"))
    await api.get(SERVICES)
    request = SimpleNamespace(path="/apis/x.example.org/v1/cones", needs_timeout=True)
    await aggregation.process_request(request, SimpleNamespace())
    assert freshness[request.path] == "Current"
    (condition,) = (await api.get(f"{SERVICES}/v1.x.example.org"))["status"]["conditions"]
    assert condition["message"] == "all checks passed"


async def test_an_unavailable_api_has_series_until_it_is_deleted(api, upkeep):
    def samples():
        return {
            (one.name, *one.labels.values()): one.value for found in upkeep.metrics.collect() for one in found.samples
        }

    name = "v1.x.example.org"
    await api.ok("POST", SERVICES, api_service("x.example.org", "v1"))
    await api.get(SERVICES)
    for _ in range(2):
        await upkeep.once()
    assert samples() == {
        ("aggregator_unavailable_apiservice", name): 1,
        ("aggregator_unavailable_apiservice_total", name, "ServiceNotFound"): 1,
    }
    await api.ok("DELETE", f"{SERVICES}/{name}")
    await api.get(SERVICES)
    await upkeep.once()
    assert samples() == {}
