"""Cluster addresses and node ports: never the same one twice, none lost, none for a dry run."""

import asyncio
from datetime import timedelta

import orjson
import pytest

from tests.support.reachability import SimulatedNetwork
from windlass.admission.chain import AdmissionChain
from windlass.apiserver.advertised_address import advertised_address
from windlass.errors import (
    AlreadyExistsError,
    InternalServerError,
    InvalidError,
    StoreUnavailableError,
    UnknownOutcomeError,
)
from windlass.plugin.interfaces.authn import UserInfo
from windlass.registry.backend import Backend, CacheReader
from windlass.registry.generic.continuation import Snapshots
from windlass.registry.options import Body, DeleteOptions, Patch, RequestContext, Target
from windlass.registry.registry import Registry
from windlass.store.cache.watchcache import WatchCache
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock
from windlass.testing.kinds import builtin_scheme
from windlass_api.services.allocation import ServiceAllocator
from windlass_api.services.dns_service import DnsService
from windlass_api.services.kubernetes_service import KubernetesService
from windlass_api.services.ranges import ServiceRanges, candidate_addresses
from windlass_api.services.reservations import ADDRESSES, NODE_PORTS, Owner, Reservations
from windlass_api.services.server_leases import LABELS, PREFIX, forget_servers
from windlass_api.services.service_repair import MIN_AGE_SECONDS, ServiceRepair

CIDRS = ("10.96.0.0/24",)
MERGE = "application/merge-patch+json"


class Servers:
    """API servers over one store, each with a cache of its own."""

    def __init__(self, count=2, cidrs=CIDRS):
        self.store, self.clock, scheme = MemoryStore(), FakeClock(), builtin_scheme()
        self.caches = [WatchCache(self.store, scheme, self.clock) for _ in range(count)]
        kind = scheme.by_resource("", "v1", "services")
        self.kind = kind
        self.backends = [
            Backend(self.store, cache, scheme, self.clock, AdmissionChain(), CacheReader(cache, scheme))
            for cache in self.caches
        ]
        for backend in self.backends:
            backend.wrappers.append(ServiceAllocator(cidrs))
        self.registries = [Registry(kind, backend, Snapshots(self.clock)) for backend in self.backends]
        self.tasks = []

    async def start(self):
        self.tasks = [asyncio.create_task(cache.run()) for cache in self.caches]
        for cache in self.caches:
            await cache.wait_synced()

    async def stop(self):
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)

    async def create(self, name="web", server=0, *, dry_run=False, **spec):
        body = {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}], **spec}}
        made = await self.registries[server].create(context(dry_run), "default", Body(body))
        return made.obj["spec"]

    async def patch(self, name, spec, server=0):
        target = Target(self.kind, "default", name)
        return (await self.registries[server].patch(context(), target, Patch(MERGE, Body({"spec": spec})))).obj["spec"]

    async def delete(self, name="web"):
        await self.registries[0].delete(context(), Target(self.kind, "default", name), DeleteOptions())

    async def held(self, sort=ADDRESSES):
        return {one.value for one in await Reservations(self.backends[0], sort).all()}


def context(dry_run=False):
    return RequestContext(UserInfo("admin", ("system:masters",)), dry_run=dry_run)


@pytest.fixture
async def servers():
    made = Servers()
    await made.start()
    yield made
    await made.stop()


async def test_a_service_gets_an_address_and_returns_it(servers):
    spec = await servers.create()
    assert spec["clusterIPs"] == [spec["clusterIP"]]
    assert await servers.held() == {spec["clusterIP"]}
    await servers.delete()
    assert await servers.held() == set()


@pytest.mark.parametrize("spec", [{"clusterIP": "None"}, {"type": "ExternalName", "externalName": "example.org"}])
async def test_headless_services_and_names_have_none(servers, spec):
    made = await servers.create(**spec)
    assert made.get("clusterIP") == spec.get("clusterIP")
    assert await servers.held() == set()


async def test_concurrent_creates_at_several_servers_never_share(servers):
    """A range with room for 14 is filled by two servers at once: 14 distinct addresses, and then it is full."""
    small = Servers(cidrs=("10.96.0.0/28",))
    await small.start()
    made = await asyncio.gather(
        *(small.create(f"s{number}", number % 2, type="NodePort") for number in range(20)), return_exceptions=True
    )
    await small.stop()
    specs = [one for one in made if isinstance(one, dict)]
    assert len({spec["clusterIP"] for spec in specs}) == 14 == len(specs)
    assert len({spec["ports"][0]["nodePort"] for spec in specs}) == 14
    full = [one for one in made if isinstance(one, Exception)]
    assert all(isinstance(one, InternalServerError) and "range is full" in str(one) for one in full)
    assert len(await small.held(NODE_PORTS)) == 14


async def test_concurrent_requests_for_one_address_have_one_winner(servers):
    asks = [servers.create(f"s{number}", number % 2, clusterIP="10.96.0.50") for number in range(6)]
    made = await asyncio.gather(*asks, return_exceptions=True)
    refused = [one for one in made if isinstance(one, InvalidError)]
    assert len(refused) == 5
    assert "spec.clusterIPs: Invalid value" in str(refused[0])
    assert "failed to allocate IP 10.96.0.50: provided IP is already allocated" in str(refused[0])


@pytest.mark.parametrize("address", ["10.97.0.1", "10.96.0.0", "10.96.0.255", "fd00::1"])
async def test_addresses_outside_the_range_are_rejected(servers, address):
    with pytest.raises(InvalidError, match=r"is not in the valid range. The range of valid IPs is 10\.96\.0\.0/24"):
        await servers.create(clusterIP=address)
    assert await servers.held() == set()


async def test_a_taken_node_port_is_rejected_and_nothing_stays_reserved(servers):
    ports = [{"port": 80, "nodePort": 30080}]
    await servers.create("first", type="NodePort", ports=ports)
    before = await servers.held()
    with pytest.raises(InvalidError, match=r"spec.ports\[0\].nodePort: .*: provided port is already allocated"):
        await servers.create("second", 1, type="NodePort", ports=ports)
    assert await servers.held() == before
    with pytest.raises(InvalidError, match="The range of valid ports is 30000-32767"):
        await servers.create("third", type="NodePort", ports=[{"port": 80, "nodePort": 80}])


async def test_one_port_number_of_two_protocols_has_one_node_port(servers):
    ports = [{"name": "a", "port": 53}, {"name": "b", "port": 53, "protocol": "UDP"}, {"name": "c", "port": 54}]
    spec = await servers.create(type="NodePort", ports=ports)
    one, two, three = (port["nodePort"] for port in spec["ports"])
    assert one == two != three


async def test_a_dry_run_shows_but_reserves_nothing(servers):
    spec = await servers.create(dry_run=True, type="NodePort")
    assert spec["clusterIP"]
    assert spec["ports"][0]["nodePort"]
    assert await servers.held() == await servers.held(NODE_PORTS) == set()
    await servers.create("first", clusterIP="10.96.0.50")
    with pytest.raises(InvalidError, match="already allocated"):
        await servers.create("second", dry_run=True, clusterIP="10.96.0.50")


async def test_a_type_change_updates_the_reservations(servers):
    """C203, C205, C206: what a type has is given out with it and freed with it."""
    made = await servers.create()
    named = await servers.patch("web", {"type": "ExternalName", "externalName": "example.org"})
    assert "clusterIP" not in named
    assert await servers.held() == set()
    ported = await servers.patch("web", {"type": "NodePort"})
    assert ported["clusterIP"]
    assert await servers.held(NODE_PORTS) == {str(ported["ports"][0]["nodePort"])}
    plain = await servers.patch("web", {"type": "ClusterIP"})
    assert plain["clusterIP"] == ported["clusterIP"]
    assert await servers.held(NODE_PORTS) == set()
    assert made["clusterIP"]


async def test_a_balancer_may_do_without_node_ports_and_has_a_health_port(servers):
    plain = await servers.create("a", type="LoadBalancer", allocateLoadBalancerNodePorts=False)
    assert "nodePort" not in plain["ports"][0]
    local = await servers.create("b", type="LoadBalancer", externalTrafficPolicy="Local")
    assert str(local["healthCheckNodePort"]) in await servers.held(NODE_PORTS)


async def test_a_create_that_fails_returns_what_it_took(servers):
    await servers.create()
    before = await servers.held()
    with pytest.raises(AlreadyExistsError):
        await servers.create(server=1)
    assert await servers.held() == before


async def test_an_unknown_outcome_keeps_the_reservation(servers, monkeypatch):
    """Nobody knows whether the Service is there: its address stays, until the repair pass knows."""
    plain = servers.store.create

    async def lost(key, value, *, guard=None):
        if key.startswith("core/services/"):
            raise UnknownOutcomeError("no answer")
        return await plain(key, value, guard=guard)

    monkeypatch.setattr(servers.store, "create", lost)
    with pytest.raises(UnknownOutcomeError):
        await servers.create()
    assert len(await servers.held()) == 1
    repair = ServiceRepair(servers.backends[0])
    assert await repair.once() == (0, 0)
    await servers.clock.advance(MIN_AGE_SECONDS)
    assert await repair.once() == (1, 0)
    assert await servers.held() == set()


async def test_repair_adds_missing_reservations(servers):
    spec = await servers.create()
    reservations = Reservations(servers.backends[0], ADDRESSES)
    await reservations.drop(await reservations.find(spec["clusterIP"]))
    await servers.clock.advance(timedelta(seconds=MIN_AGE_SECONDS).total_seconds())
    await servers.caches[1].read_barrier(5)
    assert await ServiceRepair(servers.backends[1]).once() == (0, 1)
    assert await servers.held() == {spec["clusterIP"]}


async def test_a_reservation_is_released_only_at_its_revision(servers):
    reservations = Reservations(servers.backends[0], ADDRESSES)
    held = await reservations.take("10.96.0.9", Owner("default", "one", "u1"))
    assert await reservations.take("10.96.0.9", Owner("default", "one", "u1")) is None
    assert await reservations.take("10.96.0.9", Owner("default", "two", "u2")) is None
    assert await reservations.renew(held)
    assert not await reservations.renew(held)
    assert not await reservations.drop(held)
    assert await servers.held() == {"10.96.0.9"}


async def test_concurrent_writes_of_one_service_lose_no_port(servers):
    """All but one fail at first: what they had asked for, too, stays reserved, and with it gone nothing is."""
    await servers.create()
    ported = {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}
    changes = [{**ported, "sessionAffinity": affinity} for affinity in ("None", "ClientIP", "None", "ClientIP")]
    await asyncio.gather(*(servers.patch("web", spec, number % 2) for number, spec in enumerate(changes)))
    assert await servers.held(NODE_PORTS) == {"30080"}
    await servers.patch("web", {"type": "ClusterIP"})
    assert await servers.held(NODE_PORTS) == set()


async def test_a_write_is_done_though_its_port_cannot_be_freed(servers, monkeypatch):
    """The repair pass frees it."""
    await servers.create(type="NodePort")

    async def lost(key, *, revision, guard=None):
        raise StoreUnavailableError("no answer")

    with monkeypatch.context() as patched:
        patched.setattr(servers.store, "delete", lost)
        assert (await servers.patch("web", {"type": "ClusterIP"}))["type"] == "ClusterIP"
    await servers.clock.advance(MIN_AGE_SECONDS)
    await servers.caches[0].read_barrier(5)
    assert await ServiceRepair(servers.backends[0]).once() == (1, 0)


async def test_two_families(servers):
    dual = Servers(1, ("10.96.0.0/24", "fd00:96::/112"))
    await dual.start()
    spec = await dual.create(ipFamilyPolicy="RequireDualStack")
    single = await dual.create("six", ipFamilies=["IPv6"])
    await dual.stop()
    assert spec["ipFamilies"] == ["IPv4", "IPv6"]
    assert [":" in address for address in spec["clusterIPs"]] == [False, True]
    assert single["clusterIP"].startswith("fd00:96::")
    with pytest.raises(InvalidError, match="not configured for dual-stack"):
        await servers.create(ipFamilyPolicy="RequireDualStack")
    assert await servers.held() == set()


async def test_the_api_servers_own_service(servers):
    """C212, C215: default/kubernetes serves HTTPS on 443 under the first address; deleted, it comes back."""
    keeper = KubernetesService(servers.backends[0], CIDRS, "192.0.2.7", 6443)
    await keeper.once()
    await keeper.once()
    assert await servers.held() == {"10.96.0.1"}
    await servers.caches[0].read_barrier(5)
    found = servers.backends[0].reader.get("services", "default", "kubernetes")
    assert found["spec"]["clusterIP"] == "10.96.0.1"
    assert [port["port"] for port in found["spec"]["ports"]] == [443]
    ends = servers.backends[0].reader.get("endpointslices.discovery.k8s.io", "default", "kubernetes")
    assert ends["endpoints"][0]["addresses"] == ["192.0.2.7"]
    await servers.delete("kubernetes")
    await keeper.once()
    assert await servers.held() == {"10.96.0.1"}


@pytest.mark.parametrize("taken", [False, True])
async def test_kube_dns_gets_the_tenth_address_if_it_is_free(servers, taken):
    if taken:
        await servers.create(clusterIP="10.96.0.10")
    for backend in servers.backends:
        await DnsService(backend, CIDRS).run()
    await servers.caches[0].read_barrier(5)
    address = servers.backends[0].reader.get("services", "kube-system", "kube-dns")["spec"]["clusterIP"]
    assert (address != "10.96.0.10") is taken
    assert await servers.held() == {"10.96.0.10", address}


async def test_an_administrators_kube_dns_is_kept(servers):
    body = Body({"metadata": {"name": "kube-dns"}, "spec": {"selector": {"a": "b"}, "ports": [{"port": 53}]}})
    written = await servers.registries[0].create(RequestContext(UserInfo("admin")), "kube-system", body)
    await DnsService(servers.backends[1], CIDRS).run()
    await servers.caches[1].read_barrier(5)
    (found,) = servers.backends[1].reader.list("services")
    assert found["spec"] == written.obj["spec"]


async def test_reconciling_the_service_does_not_list_the_store(servers, monkeypatch):
    """Every ten seconds ZooKeeper would read the names of all objects there are, and hold up every request."""

    async def listed(*_arguments, **_options):
        raise AssertionError("the store was listed")

    monkeypatch.setattr(servers.store, "list", listed)
    keeper = KubernetesService(servers.backends[0], CIDRS, "192.0.2.7", 6443)
    await keeper.once()
    await keeper.once()
    assert await keeper._servers.alive() == ["192.0.2.7:6443"]


async def test_every_api_server_is_an_endpoint_while_it_lives(servers):
    """None takes out another's address; a dead one leaves within its Lease's duration, with the slice of its port."""
    first, second, third = (
        KubernetesService(backend, CIDRS, address, port)
        for backend, address, port in zip(
            [*servers.backends, servers.backends[0]],
            ("192.0.2.7", "192.0.2.8", "192.0.2.8"),
            (6443, 6443, 6444),
            strict=True,
        )
    )

    async def look():
        await servers.caches[0].read_barrier(5)
        reader = servers.backends[0].reader
        slices = reader.list("endpointslices.discovery.k8s.io", "default")
        (subsets,) = (one["subsets"] for one in reader.list("endpoints", "default"))
        found = {one["metadata"]["name"]: [end["addresses"][0] for end in one["endpoints"]] for one in slices}
        assert list(found.values()) == [[one["ip"] for one in subset["addresses"]] for subset in subsets]
        return found

    for _ in range(2):
        for server in (first, second, third):
            await server.once()
    both = ["192.0.2.7", "192.0.2.8"]
    assert await look() == {"kubernetes": both, "kubernetes-ipv4-6444": ["192.0.2.8"]}
    for _ in range(4):
        await servers.clock.advance(10)
        await second.once()
    assert await look() == {"kubernetes": ["192.0.2.8"]}
    await first.once()
    assert await look() == {"kubernetes": both}


@pytest.fixture
async def probing_servers(servers, monkeypatch):
    """Two API servers, of which the first runs its loop. Yields the network, the second one, and the endpoints."""
    network = SimulatedNetwork({"192.0.2.8"})
    monkeypatch.setattr("windlass_api.services.server_probes.Probes", network.probes)
    first, second = (KubernetesService(one, CIDRS, f"192.0.2.{7 + n}", 6443) for n, one in enumerate(servers.backends))

    async def endpoints():
        (subset,) = orjson.loads((await servers.store.get("core/endpoints/default/kubernetes")).value)["subsets"]
        return [one["ip"] for one in subset["addresses"]]

    await second.once()
    running = asyncio.create_task(first.run())
    await servers.clock.advance(2)
    yield network, second, endpoints
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


async def test_a_dead_api_server_leaves_the_endpoints_long_before_its_lease_expires(servers, probing_servers):
    network, _, endpoints = probing_servers
    assert await endpoints() == ["192.0.2.7", "192.0.2.8"]
    network.responding.clear()
    await servers.clock.advance(5)
    assert await endpoints() == ["192.0.2.7"]


async def test_an_api_server_that_only_the_store_reaches_is_not_removed_again(servers, probing_servers):
    network, second, endpoints = probing_servers
    network.responding.clear()
    await servers.clock.advance(5)
    for _ in range(3):
        await second.once()
        await servers.clock.advance(10)
        assert await endpoints() == ["192.0.2.7", "192.0.2.8"]


async def test_an_api_server_that_was_cut_off_removes_no_other(servers, probing_servers, monkeypatch):
    network, _, endpoints = probing_servers
    reconnected, get = asyncio.Event(), servers.store.get

    async def get_when_reconnected(key):
        await reconnected.wait()
        return await get(key)

    monkeypatch.setattr(servers.store, "get", get_when_reconnected)
    network.responding.clear()
    await servers.clock.advance(8)
    network.responding.add("192.0.2.8")
    reconnected.set()
    await servers.clock.advance(2)
    assert await endpoints() == ["192.0.2.7", "192.0.2.8"]


@pytest.mark.parametrize(
    ("labels", "holder"), [({}, "192.0.2.9:6443"), (LABELS, "controller_1234"), (LABELS, "host:6443"), (LABELS, None)]
)
async def test_an_unrelated_lease_with_a_matching_name_is_kept(servers, labels, holder):
    key, keeper = f"{PREFIX}of-an-operator", KubernetesService(servers.backends[0], CIDRS, "192.0.2.7", 6443)
    metadata = {"name": "apiserver-of-an-operator", "namespace": "kube-system", "labels": labels}
    lease = {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": metadata,
        "spec": {"holderIdentity": holder},
    }
    await servers.store.create(key, orjson.dumps(lease))
    for _ in range(4):
        await keeper.once()
        await servers.clock.advance(10)
    await forget_servers(servers.store)
    assert await servers.store.get(key) is not None
    (subset,) = orjson.loads((await servers.store.get("core/endpoints/default/kubernetes")).value)["subsets"]
    assert subset["addresses"] == [{"ip": "192.0.2.7"}]


async def test_a_forgotten_api_server_is_no_endpoint(servers):
    await KubernetesService(servers.backends[1], CIDRS, "192.0.2.8", 6443).once()
    await forget_servers(servers.store)
    await KubernetesService(servers.backends[0], CIDRS, "192.0.2.7", 6443).once()
    (subset,) = orjson.loads((await servers.store.get("core/endpoints/default/kubernetes")).value)["subsets"]
    assert subset["addresses"] == [{"ip": "192.0.2.7"}]


def test_a_loopback_listener_has_no_address_for_pods():
    """No endpoint on 127.0.0.1, ours neither."""
    assert advertised_address("127.0.0.1") == advertised_address("localhost") == advertised_address("::1") == ""
    assert advertised_address("192.0.2.9") == "192.0.2.9"


def test_ranges():
    with pytest.raises(ValueError, match="at most one"):
        ServiceRanges.parse(["10.0.0.0/24", "10.1.0.0/24"])
    network = ServiceRanges.parse(["10.0.0.0/24"]).networks[0]
    offered = list(candidate_addresses(network, {"10.0.0.100"}))
    assert len(offered) == len(set(offered)) == 253
    assert all(int(one.rpartition(".")[2]) > 16 for one in offered[:200])


async def test_an_address_is_reserved_in_every_notation():
    servers = Servers(1, ("fd00::/112",))
    await servers.start()
    try:
        await servers.create(clusterIP="FD00::A")
        with pytest.raises(InvalidError, match="already allocated"):
            await servers.create("other", clusterIP="fd00:0::a")
        await servers.patch("web", {"sessionAffinity": "ClientIP"})
        assert await servers.held() == {"fd00::a"}
        await servers.delete()
        assert await servers.held() == set()
    finally:
        await servers.stop()


async def test_the_repair_keeps_an_address_that_is_not_for_a_service(servers):
    backend = servers.backends[0]
    kind = backend.scheme.by_resource("networking.k8s.io", "v1", "ipaddresses")
    body = {"metadata": {"name": "10.96.0.77"}, "spec": {"parentRef": {"resource": "gateways", "name": "a"}}}
    await Registry(kind, backend, Snapshots(servers.clock)).create(context(), "", Body(body))
    await servers.clock.advance(MIN_AGE_SECONDS + 1)
    assert await ServiceRepair(backend).once() == (0, 0)
    assert await servers.held() == {"10.96.0.77"}


async def test_a_reservation_names_the_service_whose_generated_name_was_taken(servers, monkeypatch):
    await servers.create("web-taken")
    monkeypatch.setattr("windlass.registry.generic.objectmeta.random_suffix", iter(["taken", "free"]).__next__)
    body = {"metadata": {"generateName": "web-"}, "spec": {"ports": [{"port": 80}]}}
    await servers.registries[0].create(context(), "default", Body(body))
    reservations = await Reservations(servers.backends[0], ADDRESSES).all()
    assert sorted(reservation.owner.name for reservation in reservations) == ["web-free", "web-taken"]
