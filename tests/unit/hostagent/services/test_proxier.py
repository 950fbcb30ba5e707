"""The agent's loop around a proxy: all at the start, then what changes, and everything again after a failure."""

import asyncio

import pytest

from tests.support import reachability
from tests.support.informers import Informer
from tests.support.waiting import eventually
from windlass.aio import first
from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, NodeProxyConfig
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.proxy import (
    NODE,
    ONE,
    POD_CIDR,
    SERVICE_CIDR,
    TWO,
    WEB,
    endpoint,
    endpoint_slice,
    pod_ports,
    service,
)
from windlass.testing.proxy import FakeProxy
from windlass_hostagent.services.proxier import CHECK_SECONDS, COALESCE_SECONDS, FIRST_CHANGE_SECONDS, ServiceProxier
from windlass_hostlib.reachability.monitor import ReachabilityMonitor

CONFIG = NodeProxyConfig(NODE, ["192.0.2.1"], [POD_CIDR], [SERVICE_CIDR])


class Events(list):
    def event(self, obj, _type, reason, message):
        self.append((obj["name"], reason, message))


class Setup:
    def __init__(self):
        self.services, self.slices, self.pods, self.proxy = Informer(), Informer(), Informer(), FakeProxy()
        self.events, self.clock = Events(), FakeClock()
        informers = self.services, self.slices, self.pods
        self.proxier = ServiceProxier(
            self.proxy, informers, lambda: CONFIG, recorder=self.events, clock=self.clock, dns_addresses=[ONE]
        )

    def web(self, *addresses, name="web", ip="10.96.0.20", **labels):
        obj = service(name, ip)
        obj["metadata"]["labels"] = labels
        self.services.put(obj)
        piece = endpoint_slice(*(endpoint(ip) for ip in addresses))
        piece["metadata"] = {
            "name": name, "namespace": "default", "labels": {"kubernetes.io/service-name": name},
        }  # fmt: skip
        self.slices.put(piece)

    async def until(self, probe):
        async def tick():
            await self.clock.advance(0.1)
            await asyncio.sleep(0)

        await eventually(probe, 20, step=tick)


@pytest.fixture
async def setup():
    made = Setup()
    made.web(ONE)
    task = asyncio.create_task(made.proxier.run())
    await made.until(lambda: made.proxy.calls)
    yield made
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_all_at_the_start_then_what_changes(setup):
    assert setup.proxy.calls == [("sync", 1)]
    assert setup.proxy.route("10.96.0.20", 80) == f"{ONE}:8080"
    setup.web(TWO)
    setup.web(ONE, name="other", ip="10.96.0.21")
    await setup.until(lambda: len(setup.proxy.calls) == 2)
    assert setup.proxy.calls[1] == ("apply", 2)
    assert setup.proxy.route("10.96.0.20", 80) == f"{TWO}:8080"
    setup.services.drop(WEB)
    await setup.until(lambda: WEB not in setup.proxy.services)
    assert setup.proxier.statistics()["syncs"] == 1


async def test_only_a_change_that_follows_a_step_waits_for_others(setup):
    async def steps_after(seconds):
        for passed in (0, seconds, 0):
            await setup.clock.advance(passed)
            for _ in range(20):
                await asyncio.sleep(0)
        return setup.proxier.statistics()["changes"]

    setup.web(TWO)
    assert await steps_after(FIRST_CHANGE_SECONDS) == 1
    setup.web(ONE)
    assert await steps_after(FIRST_CHANGE_SECONDS) == 1
    assert await steps_after(COALESCE_SECONDS) == 2


async def test_a_driver_gets_the_load_balancer_records_as_annotations(setup):
    conditions = [{"type": NODE_ADDRESSES, "reason": "Assigned", "message": "192.0.2.1"}]
    setup.services.put({**service("web", "10.96.0.20"), "status": {"conditions": conditions}})
    await setup.until(lambda: len(setup.proxy.calls) == 2)
    assert setup.proxy.services[WEB].service["metadata"]["annotations"] == {NODE_ADDRESSES: "192.0.2.1"}


async def test_a_new_zone_of_the_node_reaches_the_driver(setup):
    setup.proxier.note_node({"metadata": {"labels": {"topology.kubernetes.io/zone": "a"}}})
    await setup.until(lambda: len(setup.proxy.calls) == 2)
    assert setup.proxy.services[WEB].zone == "a"


async def test_a_failed_step_is_followed_by_a_whole_sync(setup):
    setup.proxy.failures = [NetworkDriverError("no"), NetworkDriverError("still no")]
    setup.web(TWO)
    await setup.until(lambda: setup.proxier.statistics()["syncs"] == 2)
    assert [verb for verb, _ in setup.proxy.calls] == ["sync", "apply", "sync", "sync"]
    assert setup.proxy.route("10.96.0.20", 80) == f"{TWO}:8080"


async def test_interference_is_repaired(setup):
    """Within the time between two checks."""
    setup.proxy.intact = False
    await setup.clock.advance(CHECK_SECONDS)
    await setup.until(lambda: setup.proxy.intact)
    assert setup.proxier.statistics()["failures"] == 1


async def test_what_is_not_served_is_an_event_once(setup):
    setup.web("127.0.0.1", ONE)
    await setup.until(lambda: setup.events)
    setup.web("127.0.0.1", TWO)
    await setup.until(lambda: setup.proxy.route("10.96.0.20", 80) == f"{TWO}:8080")
    assert [event[:2] for event in setup.events] == [("web", "InvalidEndpoint")]


async def test_a_recreated_service_is_reported_again_after_a_failure(setup):
    setup.web("127.0.0.1")
    await setup.until(lambda: setup.events)
    setup.proxy.failures = [NetworkDriverError("no")]
    setup.services.drop(WEB)
    await setup.until(lambda: setup.proxier.statistics()["syncs"] == 2)
    setup.web("127.0.0.1")
    await setup.until(lambda: len(setup.events) == 2)


async def test_services_of_another_proxy_are_left_to_it(setup):
    setup.web(ONE, **{"service.kubernetes.io/service-proxy-name": "theirs"})
    await setup.until(lambda: WEB not in setup.proxy.services)


async def test_host_ports_are_served_from_the_pods_first_address_until_it_terminates(setup):
    pod = pod_ports(ONE).pod
    setup.pods.put({**pod, "status": {"phase": "Pending"}})
    setup.pods.put(pod)
    await setup.until(lambda: setup.proxy.route("192.0.2.1", 8088) == f"{ONE}:8080")
    steps = len(setup.proxy.calls)
    setup.pods.put({**pod, "status": {**pod["status"], "conditions": []}})
    setup.pods.put({**pod, "status": {**pod["status"], "phase": "Succeeded"}})
    await setup.until(lambda: setup.proxy.route("192.0.2.1", 8088) is None)
    assert len(setup.proxy.calls) == steps + 1


async def test_a_pod_of_the_hosts_network_has_its_ports_already(setup):
    pod = pod_ports(ONE).pod
    setup.pods.put({**pod, "spec": {**pod["spec"], "hostNetwork": True}})
    setup.web(TWO)
    await setup.until(lambda: setup.proxy.route("10.96.0.20", 80) == f"{TWO}:8080")
    assert not setup.proxy.pods


async def test_a_slice_with_the_headless_label_gets_no_traffic(setup):
    [before] = setup.proxy.services[WEB].slices
    labels = {**before["metadata"]["labels"], "service.kubernetes.io/headless": ""}
    setup.slices.put({**before, "metadata": {**before["metadata"], "labels": labels}})
    await setup.until(lambda: len(setup.proxy.calls) == 2)
    assert not setup.proxy.services[WEB].slices


async def test_the_built_in_dns_service_leads_to_this_node(setup):
    dns = service("kube-dns", "10.96.0.10")
    dns["metadata"] |= {"namespace": "kube-system", "annotations": {"windlass.dev/node-dns": "true"}}
    dns["spec"]["ports"] = [{"name": "dns-tcp", "port": 53, "protocol": "TCP"}]
    setup.services.put(dns)
    await setup.until(lambda: len(setup.proxy.calls) == 2)
    assert setup.proxy.route("10.96.0.10", 53) == f"{ONE}:53"
    setup.services.put({**dns, "spec": {**dns["spec"], "selector": {"k8s-app": "coredns"}}})
    await setup.until(lambda: len(setup.proxy.calls) == 3)
    assert not setup.proxy.services["kube-system", "kube-dns"].slices


async def test_any_driver_is_spared_the_endpoints_of_an_unreachable_node(tmp_path, monkeypatch):
    clock, proxy, services = FakeClock(), FakeProxy(), Informer()
    network = reachability.SimulatedNetwork(reachability.addresses_of(1, 2))
    monkeypatch.setattr("windlass_hostlib.reachability.monitor.Probes", network.probes)
    nodes, slices = reachability.cluster_caches(clock, 2)
    services.put(service("web", "10.96.0.20"))
    monitor = ReachabilityMonitor(nodes, slices, clock, directory=tmp_path, own_name="n1")
    informers = services, slices, Informer()
    proxier = ServiceProxier(proxy, informers, lambda: CONFIG, recorder=Events(), clock=clock, reachability=monitor)

    async def has_endpoints(count):
        await clock.advance(1)
        return WEB in proxy.services and len(proxy.services[WEB].slices[0]["endpoints"]) == count

    async def fail_and_recover():
        await eventually(lambda: has_endpoints(2))
        network.responding.clear()
        await eventually(lambda: has_endpoints(1))
        network.responding = reachability.addresses_of(1, 2)
        await eventually(lambda: has_endpoints(2))

    assert await first(monitor.run(), proxier.run(), fail_and_recover()) == {2}


@pytest.mark.parametrize("labelled", ["services", "slices"])
async def test_a_hold_ends_in_time_without_its_controller(setup, labelled):
    informer, web = getattr(setup, labelled), service("web", "10.96.0.20")
    web["metadata"]["annotations"] = {"windlass.dev/wait-seconds": "5"}
    setup.services.put(web)
    (obj,) = informer.list()
    labels = {**obj["metadata"].get("labels", {}), "windlass.dev/waiting": "true"}
    informer.put({**obj, "metadata": {**obj["metadata"], "labels": labels}})
    await setup.until(lambda: setup.proxy.services[WEB].is_held)
    began = setup.clock.monotonic()
    await setup.until(lambda: not setup.proxy.services[WEB].is_held)
    assert 4 < setup.clock.monotonic() - began < CHECK_SECONDS - 5
