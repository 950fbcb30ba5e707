"""Requests are counted as Prometheus has counters and histograms."""

from importlib.metadata import entry_points

import pytest
from prometheus_client import REGISTRY, CollectorRegistry, Counter
from prometheus_client.parser import text_string_to_metric_families

from tests.support.server_parts import server_entry_points
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass_api.request_metrics.plugin import RequestLabels, RequestMetrics


def test_buckets_are_cumulative_and_include_their_bound():
    metrics, registry = RequestMetrics(()), CollectorRegistry()
    registry.register(metrics)
    for seconds in (0.25, 0.5, 100):
        metrics.series[RequestLabels("GET", "", "v1", "pods", "", "resource")].observe(200, seconds)
    sample = registry.get_sample_value
    get = {"verb": "GET", "group": "", "version": "v1", "resource": "pods", "subresource": "", "scope": "resource"}
    assert sample("apiserver_request_total", {**get, "code": "200"}) == 3
    name = "apiserver_request_duration_seconds"
    assert [sample(f"{name}_bucket", {**get, "le": bound}) for bound in ("0.1", "0.5", "60.0", "+Inf")] == [0, 2, 2, 3]
    assert (sample(f"{name}_count", get), sample(f"{name}_sum", get)) == (3, 100.75)


def test_the_series_for_error_budgets():
    metrics, registry = RequestMetrics(()), CollectorRegistry()
    registry.register(metrics)
    listing = RequestLabels("LIST", "", "v1", "pods", "", "cluster")
    watch = listing._replace(verb="WATCH")
    eviction = listing._replace(verb="POST", subresource="eviction")
    for labels, code, seconds in ((listing, 200, 4), (listing, 504, 60), (watch, 200, 0), (eviction, 429, 0)):
        metrics.series[labels].observe(code, seconds)
    sample = registry.get_sample_value
    name = "apiserver_request_sli_duration_seconds"
    assert [sample(f"{name}_bucket", listing._asdict() | {"le": le}) for le in ("1.0", "5.0", "30.0")] == [0, 1, 1]
    assert [sample(f"{name}_count", labels._asdict()) for labels in (listing, watch)] == [2, None]
    assert sample("apiserver_request_terminations_total", listing._asdict() | {"code": "504"}) == 1
    assert sample("apiserver_request_terminations_total", eviction._asdict() | {"code": "429"}) is None


@pytest.fixture(scope="module")
def hooks():
    manager = PluginManager(probes_imports=False)
    manager.load([*server_entry_points(), *entry_points(group=GROUP, name="windlass-api-metrics")])
    return manager


async def exposition(api):
    response = await api.call("GET", "/metrics")
    assert response.status == 200
    return response.body.decode()


def requests(text):
    (family,) = (one for one in text_string_to_metric_families(text) if one.name == "apiserver_request")
    labels = ("verb", "resource", "subresource", "scope", "code")
    return {tuple(one.labels[name] for name in labels) for one in family.samples if one.labels["resource"]}


async def test_verbs_have_the_values_that_kubernetes_gives_them(api):
    maps, body = (
        "/api/v1/namespaces/default/configmaps",
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}},
    )
    await api.ok("POST", maps, body)
    await api.ok("PUT", f"{maps}/a", body)
    await api.patch(f"{maps}/a", {})
    await api.ok("PATCH", f"{maps}/a?fieldManager=m", body, headers={"content-type": "application/apply-patch+yaml"})
    await api.get(maps)
    await api.ok("DELETE", maps)
    await api.call("POST", "/api/v1/namespaces/default/pods/a/exec", user="")
    assert requests(await exposition(api)) == {
        ("POST", "configmaps", "", "resource", "201"),
        *((verb, "configmaps", "", "resource", "200") for verb in ("PUT", "PATCH", "APPLY")),
        *((verb, "configmaps", "", "namespace", "200") for verb in ("LIST", "DELETE")),
        ("CONNECT", "pods", "exec", "resource", "401"),
    }


async def test_objects_and_the_default_registry_are_exported(api):
    await api.ok("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "a"}})
    stored = (await api.get("/api/v1/configmaps"))["items"]
    text = await exposition(api)
    assert 'apiserver_storage_objects{resource="deployments.apps"} 0.0' in text
    assert f'apiserver_storage_objects{{resource="configmaps"}} {len(stored)}.0' in text
    assert "process_resident_memory_bytes" in text
    assert "windlass_store_commit_duration_seconds_count" in text


async def test_the_metrics_of_plugins_are_served(api):
    own = Counter("a_plugins_own", "Declared in the default registry")
    try:
        text = await exposition(api)
    finally:
        REGISTRY.unregister(own)
    assert "a_plugins_own_total 0.0" in text
    assert "# TYPE windlass_plugin_failures_total counter" in text


async def test_rejected_requests_are_counted_and_streams_hold_a_slot(api):
    await api.call("DELETE", "/api/v1/nodes/n1", user="")
    async with api.watch("/api/v1/pods?watch=1"):
        text = await exposition(api)
    assert requests(text) == {("DELETE", "nodes", "", "resource", "401"), ("WATCH", "pods", "", "cluster", "200")}
    assert 'apiserver_longrunning_requests{group="",resource="pods",verb="WATCH"}' in text
    assert 'inflight_requests{request_kind="watch"} 1.0' in text
    assert 'inflight_requests{request_kind="watch"} 0.0' in await exposition(api)


async def test_metric_series_do_not_grow_with_what_clients_send(api):
    async def series():
        await api.get("/api/v1/pods")
        return len((await exposition(api)).splitlines())

    for method in ("GET", "POST", "PUT", "DELETE"):
        await api.call(method, "/api/v1/warm-up")
        await api.call(method, "/warm-up")
    await api.call("BREW", "/x")
    await api.call("GET", "/../..")
    before = await series()
    for number in range(200):
        headers = {"user-agent": f"agent-{number}"}
        await api.call("GET", f"/apis/group{number}/v1/things{number}", headers=headers)
        await api.call("GET", f"/path{number}", headers=headers)
        await api.call("BREW", f"/api/v1/namespaces/ns{number}/pods/p{number}", headers=headers)
        await api.call("GET", f"/api/v1/namespaces/ns{number}/pods/p{number}")
        if number == 0:
            before = await series()
    assert await series() == before


async def test_statusz_and_flagz(api):
    accept = "application/json;v=v1beta1;g=config.k8s.io;as="
    status = (await api.call("GET", "/statusz", headers={"accept": f"{accept}Statusz"})).json
    assert f"v{status['binaryVersion']}" == (await api.get("/version"))["gitVersion"]
    flags = (await api.call("GET", "/flagz", headers={"accept": f"{accept}Flagz"})).json["flags"]
    assert flags["max_body_bytes"] == "3145728"
    assert not flags.keys() & {"agent_key", "pki_dir", "store_authorities"}
    assert b"\nmax_body_bytes: 3145728\n" in (await api.call("GET", "/flagz")).body
    for path in ("/statusz", "/flagz"):
        assert (await api.call("GET", path, user="eve", groups=())).status == 403
