"""Which ports of the host the agent opens for pods, and whom it exempts from the borders of the pod network."""

import asyncio
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from tests.support.informers import Informer
from windlass import NetworkDriverError
from windlass.manager.main import DEFAULT_PORT
from windlass.testing.clock import FakeClock
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.node.host_access import RETRY_SECONDS, AccessSources, HostAccessKeeper
from windlass_hostagent.pods.steps.network import attach
from windlass_hostagent.static.manifest import SOURCE
from windlass_hostlib.host_access import METADATA_NAMESPACES, TRUSTED_SOURCES
from windlass_hostlib.hostnet.traffic import Port

HOST = "192.0.2.1"
OWN_PORTS = {Port("tcp", 10250), Port("tcp", DEFAULT_PORT)}


class Node:
    """A keeper, and the driver that it controls."""

    def __init__(self, directory):
        self.clock = FakeClock()
        self.degraded = Degradations()
        self.sources = AccessSources(Informer(), Informer(), Informer())
        self.access = None
        self.fails = False
        self.keeper = HostAccessKeeper(
            self,
            self.sources,
            clock=self.clock,
            degraded=self.degraded,
            directory=directory,
            host_ips=[HOST],
            agent_port=10250,
        )

    async def set_access(self, access):
        if self.fails:
            raise NetworkDriverError("busy")
        self.access = access

    def annotate(self, annotations, name="kube-system"):
        self.sources.namespaces.put({"metadata": {"namespace": "", "name": name, "annotations": annotations}})

    async def settled(self):
        await self.clock.advance(RETRY_SECONDS)
        return self.access

    @asynccontextmanager
    async def running(self):
        await self.keeper.restore()
        async with asyncio.TaskGroup() as group:
            task = group.create_task(self.keeper.run())
            await self.settled()
            yield self
            task.cancel()


@pytest.fixture(autouse=True)
def without_threads(monkeypatch):
    """The fake clock does not wait for a thread."""

    async def call(function, *arguments):
        return function(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", call)


def pod(namespace, ip="", phase="Running", **spec):
    status = {"phase": phase, "podIPs": [{"ip": ip}] if ip else []}
    metadata = {"namespace": namespace, "name": "web", "uid": f"uid-{namespace}"}
    return {"metadata": metadata, "spec": {"containers": [{}], **spec}, "status": status}


def endpoints(service, address, *ports, namespace="default"):
    labels = {"kubernetes.io/service-name": service} if service else {}
    metadata = {"namespace": namespace, "name": f"{service}-{address}", "labels": labels}
    return {"metadata": metadata, "endpoints": [{"addresses": [address]}], "ports": list(ports)}


async def test_only_the_ports_that_the_cluster_needs_are_opened(tmp_path):
    declared = [{"ports": [{"containerPort": 9100}, {"containerPort": 8125, "protocol": "UDP"}]}]
    async with Node(tmp_path).running() as node:
        assert set(node.access.ports) == OWN_PORTS
        pods, slices, _ = node.sources
        pods.put(pod("exporter", hostNetwork=True, containers=declared))
        assert set((await node.settled()).ports) == {*OWN_PORTS, Port("tcp", 9100), Port("udp", 8125)}
        pods.put(pod("exporter", phase="Failed", hostNetwork=True, containers=declared))
        pods.put(pod("ordinary", containers=declared))
        assert set((await node.settled()).ports) == OWN_PORTS

        database = endpoints("db", HOST, {"port": 5432}, {"name": "all"}, {"port": 65536})
        database["endpoints"].append({"addresses": ["198.51.100.8"]})
        slices.put(database)
        slices.put(endpoints("kubernetes", "api.example", {"port": 6443}))
        slices.put(endpoints("elsewhere", "192.0.2.2", {"port": 3306}))
        slices.put(endpoints("", HOST, {"port": 22}))
        slices.put(endpoints("kubernetes", "198.51.100.9", {"port": 23}, namespace="other"))
        slices.put(endpoints("kubernetes", "198.51.100.1", {"port": 6443}))
        access = await node.settled()
        assert set(access.ports) == {*OWN_PORTS, Port("tcp", 5432, HOST), Port("tcp", 6443)}
        assert access.trusted_sources == ("198.51.100.1",)
        slices.drop(("default", f"db-{HOST}"))
        assert Port("tcp", 5432, HOST) not in (await node.settled()).ports
        node.keeper.note_proxy_ports([Port("tcp", 80, "10.96.0.5")])
        assert Port("tcp", 80, "10.96.0.5") in (await node.settled()).ports


async def test_an_invalid_trusted_source_is_reported_and_the_others_apply(tmp_path):
    async with Node(tmp_path).running() as node:
        node.annotate({TRUSTED_SOURCES: "198.51.100.7/24, lan,2001:db8::7"})
        assert (await node.settled()).trusted_sources == ("198.51.100.0/24", "2001:db8::7/128")
        (state,) = await node.degraded.collect([])
        assert "lists lan," in state.message
        node.annotate({})
        assert (await node.settled()).trusted_sources == ()
        assert await node.degraded.collect([]) == []


async def test_only_kube_system_allows_a_namespace_the_metadata(tmp_path):
    async with Node(tmp_path).running() as node:
        node.sources.pods.put(pod("backup", "10.0.0.2"))
        node.sources.pods.put(pod("shop", "10.0.0.3"))
        node.annotate({METADATA_NAMESPACES: "shop"}, name="shop")
        assert (await node.settled()).metadata_clients == ()
        node.annotate({METADATA_NAMESPACES: "backup,monitoring"})
        assert (await node.settled()).metadata_clients == ("10.0.0.2",)
        node.sources.pods.put(pod("backup", "10.0.0.2", phase="Succeeded"))
        assert (await node.settled()).metadata_clients == ()


async def test_a_new_pod_has_its_own_rights_before_it_starts(tmp_path):
    async with Node(tmp_path).running() as node:
        node.annotate({METADATA_NAMESPACES: "backup"})
        await node.keeper.admit(pod("backup"), ["10.0.0.2", "fd00::2"])
        assert node.access.metadata_clients == ("10.0.0.2", "fd00::2")
        node.sources.pods.put(pod("backup", "10.0.0.2"))
        await node.keeper.admit(pod("shop"), ["10.0.0.2"])
        assert node.access.metadata_clients == ("fd00::2",)
        assert (await node.settled()).metadata_clients == ("fd00::2",), "the last owner's status is out of date"
        node.sources.pods.drop(("backup", "web"))
        assert (await node.settled()).metadata_clients == ()


@pytest.mark.parametrize(
    ("context", "routers"),
    [
        ({"privileged": True}, ("10.0.0.2",)),
        ({"capabilities": {"add": ["NET_ADMIN"]}}, ("10.0.0.2",)),
        ({"capabilities": {"add": ["CAP_NET_ADMIN"]}}, ("10.0.0.2",)),
        ({"capabilities": {"add": ["ALL"]}}, ("10.0.0.2",)),
        ({"capabilities": {"add": ["NET_RAW"]}}, ()),
    ],
)
async def test_only_a_pod_that_administers_its_network_is_a_router(tmp_path, context, routers):
    gateway = pod("vpn", "10.0.0.2", initContainers=[{"securityContext": context}])
    async with Node(tmp_path).running() as node:
        node.sources.pods.put(gateway)
        assert (await node.settled()).routers == routers
        await node.keeper.admit(pod("shop"), ["10.0.0.2"])
        assert node.access.routers == ()
        await node.keeper.admit(gateway, ["10.0.0.2"])
        assert node.access.routers == routers
    restarted = Node(tmp_path)
    await restarted.keeper.restore()
    assert restarted.access.routers == routers


async def test_a_pod_does_not_start_while_its_address_may_still_be_allowed(tmp_path):
    async with Node(tmp_path).running() as node:
        node.annotate({METADATA_NAMESPACES: "backup"})
        await node.keeper.admit(pod("backup"), ["10.0.0.2"])
        node.fails = True
        for _attempt in range(2):
            with pytest.raises(NetworkDriverError):
                await node.keeper.admit(pod("shop"), ["10.0.0.2"])
        await node.clock.advance(RETRY_SECONDS)
        node.fails = False
        await node.clock.advance(RETRY_SECONDS)
        assert node.access.metadata_clients == ()


async def test_an_agent_that_starts_keeps_what_the_last_one_allowed(tmp_path):
    async with Node(tmp_path).running() as node:
        node.annotate({METADATA_NAMESPACES: "backup", TRUSTED_SOURCES: "198.51.100.7"})
        node.sources.pods.put(pod("backup", "10.0.0.2"))
        node.sources.slices.put(endpoints("db", HOST, {"port": 5432}))
        before = await node.settled()
    restarted = Node(tmp_path)
    await restarted.keeper.restore()
    assert restarted.access == before
    await restarted.keeper.admit(pod("static"), ["10.0.0.2"])
    assert restarted.access.metadata_clients == ()


async def test_only_a_static_pod_is_admitted_before_the_exceptions_are_known(tmp_path):
    node = Node(tmp_path)
    await node.keeper.restore()
    is_known = asyncio.Event()
    node.sources.namespaces.wait_settled = is_known.wait
    static = pod("static")
    static["metadata"]["annotations"] = {SOURCE: "file"}
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(node.keeper.admit(one, ["10.0.0.2"])) for one in (static, pod("backup"))]
        await node.settled()
        are_done = [task.done() for task in tasks]
        node.annotate({METADATA_NAMESPACES: "backup"})
        is_known.set()
    assert are_done == [True, False]
    assert node.access.metadata_clients == ("10.0.0.2",)


async def test_attaching_a_pod_gives_its_address_its_rights(tmp_path, boxes):
    context = boxes().context
    context.network = object()
    async with Node(tmp_path).running() as node:
        context.host_access = node.keeper
        node.annotate({METADATA_NAMESPACES: "backup"})
        await attach(context, pod("backup"), SimpleNamespace(netns_path="/run/netns/none", ips=["10.0.0.2"]))
        assert node.access.metadata_clients == ("10.0.0.2",)


async def test_the_rules_are_left_alone_while_nothing_changes(tmp_path):
    async with Node(tmp_path).running() as node:
        node.access = None
        await node.keeper.admit(pod("shop"), ["10.0.0.2"])
        node.annotate({"note": "unrelated"})
        assert await node.settled() is None
