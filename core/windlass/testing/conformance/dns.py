"""The conformance suite for DNS drivers. Subclass `DnsConformance` and provide the fixture `driver`.

The driver serves on loopback at a free port, so the suite needs no root. It must report that address to `ready`.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

try:
    from dnslib import RCODE, DNSRecord
except ModuleNotFoundError as error:
    error.add_note("The conformance suite for DNS drivers needs a full installation of Windlass, not only its core.")
    raise

from windlass.apimachinery.types import Obj
from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.dns import DnsDriver, NodeDnsConfig
from windlass.testing.ports import free_port

LOOPBACK = "127.0.0.1"
TIMEOUT_SECONDS = 60
WEB = "web.shop.svc.example.test"


class FakeServiceView:
    """A `ServiceView` that a test fills."""

    def __init__(self) -> None:
        self.is_ready = True
        self._services: dict[tuple[str, str], Obj] = {}
        self._slices: dict[tuple[str, str], Obj] = {}
        self._changed: Callable[[Iterable[tuple[str, str]]], None] = lambda _keys: None

    def put(
        self,
        namespace: str,
        name: str,
        cluster_ips: Sequence[str],
        ready: Sequence[str] = (),
        unready: Sequence[str] = (),
    ) -> None:
        """Add or replace a Service and its IPv4 endpoints. A headless one has the cluster IP "None"."""
        ports = [{"name": "http", "port": 80, "protocol": "TCP"}]
        spec = {"type": "ClusterIP", "clusterIP": cluster_ips[0], "clusterIPs": list(cluster_ips), "ports": ports}
        self._services[namespace, name] = {"metadata": {"name": name, "namespace": namespace}, "spec": spec}
        self._slices[namespace, name] = {
            "metadata": {"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": name}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [ip], "conditions": {"ready": ip in ready}} for ip in (*ready, *unready)],
            "ports": ports,
        }
        self._changed([(namespace, name)])

    def remove(self, namespace: str, name: str) -> None:
        """Remove a Service."""
        del self._services[namespace, name], self._slices[namespace, name]
        self._changed([(namespace, name)])

    def ready(self) -> bool:
        """Return `is_ready`."""
        return self.is_ready

    def all_keys(self) -> Sequence[tuple[str, str]]:
        """Return the keys of all Services and of their namespaces."""
        return [*self._services, *{(namespace, "") for namespace, _ in self._services}]

    def has_namespace(self, namespace: str) -> bool:
        """Return whether a namespace has a Service."""
        return any(key[0] == namespace for key in self._services)

    def service(self, namespace: str, name: str) -> Obj | None:
        """Return a Service, or None."""
        return self._services.get((namespace, name))

    def slices(self, namespace: str, service: str) -> Sequence[Obj]:
        """Return a Service's EndpointSlices."""
        return [endpoint_slice for key, endpoint_slice in self._slices.items() if key == (namespace, service)]

    def services_at(self, address: str) -> Sequence[Obj]:
        """Return the Services with that cluster IP."""
        return [service for service in self._services.values() if address in service["spec"]["clusterIPs"]]

    def slices_with(self, address: str) -> Sequence[Obj]:
        """Return the EndpointSlices with that address."""
        return [
            endpoint_slice
            for endpoint_slice in self._slices.values()
            if any(address in end["addresses"] for end in endpoint_slice["endpoints"])
        ]

    def on_change(self, callback: Callable[[Iterable[tuple[str, str]]], None]) -> None:
        """Set the function that `put` and `remove` call."""
        self._changed = callback


@asynccontextmanager
async def serving(driver: DnsDriver, config: NodeDnsConfig, view: FakeServiceView) -> AsyncIterator[Sequence[str]]:
    """Run a driver for the context, and yield the name servers that it reports. Raises what `serve` raises at start."""
    servers: asyncio.Future[Sequence[str]] = asyncio.get_running_loop().create_future()
    task = asyncio.ensure_future(driver.serve(config, view, servers.set_result))
    try:
        await asyncio.wait((task, servers), timeout=TIMEOUT_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        if task.done():
            task.result()
        assert servers.done(), "serve did not call ready"
        yield servers.result()
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def query(config: NodeDnsConfig, name: str, kind: str = "A", *, tcp: bool = False) -> tuple[str, list[str]]:
    """Return the response code, such as NOERROR, and the sorted data of the answers."""
    send = DNSRecord.question(name, kind).send
    reply = DNSRecord.parse(await asyncio.to_thread(send, LOOPBACK, config.port, tcp=tcp, timeout=TIMEOUT_SECONDS))
    return RCODE[reply.header.rcode], sorted(str(record.rdata) for record in reply.rr)


class DnsConformance:
    """The tests that every DNS driver must pass."""

    @pytest.fixture
    def dns_config(self, tmp_path: Path) -> NodeDnsConfig:
        """Return a node without upstream servers."""
        resolv_conf = tmp_path / "resolv.conf"
        resolv_conf.write_text("")
        return NodeDnsConfig([LOOPBACK], "example.test", ["10.244.0.0/16"], ["10.96.0.0/12"], resolv_conf, free_port())

    @pytest.fixture
    def view(self) -> FakeServiceView:
        """Return a cluster with the dual-stack Service `web` in the namespace `shop`."""
        view = FakeServiceView()
        view.put("shop", "web", ["10.96.0.20", "fd00:96::20"], ready=["10.244.1.9"])
        return view

    @pytest.mark.parametrize("tcp", [False, True], ids=["udp", "tcp"])
    async def test_a_service_resolves_to_its_cluster_ips(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView, *, tcp: bool
    ) -> None:
        """Names are not case-sensitive, and each record type has the addresses of its family."""
        async with serving(driver, dns_config, view) as servers:
            assert list(servers) == [LOOPBACK]
            assert await query(dns_config, WEB.upper(), tcp=tcp) == ("NOERROR", ["10.96.0.20"])
            assert await query(dns_config, WEB, "AAAA", tcp=tcp) == ("NOERROR", ["fd00:96::20"])

    async def test_a_headless_service_resolves_to_its_ready_endpoints(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView
    ) -> None:
        """A family without addresses gets an empty answer: after NXDOMAIN, resolvers discard the other family too."""
        view.put("shop", "web", ["None"], ready=["10.244.1.5", "10.244.1.6"], unready=["10.244.1.7"])
        async with serving(driver, dns_config, view):
            assert await query(dns_config, WEB) == ("NOERROR", ["10.244.1.5", "10.244.1.6"])
            assert await query(dns_config, WEB, "AAAA") == ("NOERROR", [])

    async def test_answers_follow_the_view(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView
    ) -> None:
        """No answer outlives a change, and a missing name gets NXDOMAIN.

        NXDOMAIN makes resolvers try the next search domain.
        """
        async with serving(driver, dns_config, view):
            assert await query(dns_config, WEB) == ("NOERROR", ["10.96.0.20"])
            view.remove("shop", "web")
            assert await query(dns_config, WEB) == ("NXDOMAIN", [])
            view.put("shop", "web", ["10.96.0.21"])
            assert await query(dns_config, WEB) == ("NOERROR", ["10.96.0.21"])

    async def test_no_name_is_denied_before_the_view_is_ready(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView
    ) -> None:
        """Clients cache NXDOMAIN, so a restarting agent must respond with SERVFAIL."""
        view.is_ready = False
        async with serving(driver, dns_config, view):
            assert await query(dns_config, "db.shop.svc.example.test") == ("SERVFAIL", [])

    async def test_a_malformed_message_does_not_stop_the_server(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView
    ) -> None:
        """Pods may send anything."""
        async with serving(driver, dns_config, view):
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                for message in (b"\x00", b"\xff" * 40, bytes(12)):
                    client.sendto(message, (LOOPBACK, dns_config.port))
                assert await query(dns_config, WEB) == ("NOERROR", ["10.96.0.20"])

    async def test_a_port_in_use_is_an_error_and_serve_may_be_repeated(
        self, driver: DnsDriver, dns_config: NodeDnsConfig, view: FakeServiceView
    ) -> None:
        """The agent calls `serve` again after a NetworkDriverError."""
        with socket.create_server((LOOPBACK, 0)) as other, pytest.raises(NetworkDriverError):
            async with serving(driver, replace(dns_config, port=other.getsockname()[1]), view):
                pass
        async with serving(driver, dns_config, view):
            assert await query(dns_config, WEB) == ("NOERROR", ["10.96.0.20"])
