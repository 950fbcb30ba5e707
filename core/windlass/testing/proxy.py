"""A fake Service proxy. It forwards nothing, but reports where a connection would go."""

import ipaddress
import random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from windlass.plugin.interfaces.proxy import NodeProxyConfig, PodPorts, ProxyProblem, Served, ServiceKey, ServiceState
from windlass.testing.rules import FakeRules


class FakeProxy(FakeRules):
    """An in-memory `ProxyDriver` for tests."""

    def __init__(self) -> None:
        super().__init__()
        self.config: NodeProxyConfig | None = None
        self.services: dict[ServiceKey, ServiceState] = {}
        self.pods: dict[ServiceKey, PodPorts] = {}
        self._pinned: dict[tuple[ServiceKey, int], str] = {}

    async def setup(self, config: NodeProxyConfig) -> None:
        """Store the node's configuration."""
        self.config = config

    async def sync(self, services: Mapping[ServiceKey, Served]) -> Sequence[ProxyProblem]:
        """Replace all Services."""
        self._call("sync", len(services))
        self.services = {}
        self.pods = {}
        self.intact = True
        return self._store(services)

    async def apply(self, changes: Mapping[ServiceKey, Served | None]) -> Sequence[ProxyProblem]:
        """Apply changes."""
        self._call("apply", len(changes))
        return self._store(changes)

    def _store(self, changes: Mapping[ServiceKey, Served | None]) -> Sequence[ProxyProblem]:
        for key, state in changes.items():
            self.services.pop(key, None)
            self.pods.pop(key, None)
            if isinstance(state, PodPorts):
                self.pods[key] = state
            elif state is not None:
                self.services[key] = state
        return self._problems((key, state) for key, state in changes.items() if isinstance(state, ServiceState))

    async def teardown(self) -> None:
        """Remove all state."""
        self.services = {}
        self.pods = {}
        self.config = None

    def route(self, address: str, port: int) -> str | None:
        """Return the `address:port` that a connection from the node would reach, or None if it would be refused."""
        for key, state in self.services.items():
            spec = state.service["spec"]
            for listed in spec.get("ports") or ():
                if listed["port"] == port and address in (spec.get("clusterIP"), *(spec.get("externalIPs") or ())):
                    return self._choose(key, listed, state)
        return self._host_port(address, port)

    def _host_port(self, address: str, port: int) -> str | None:
        if self.config is None or address not in self.config.node_ips:
            return None
        for state in self.pods.values():
            for container_port in (
                port for container in state.pod["spec"]["containers"] for port in container.get("ports") or ()
            ):
                if container_port.get("hostPort") == port and container_port.get("hostIP", address) == address:
                    return f"{state.pod['status']['podIPs'][0]['ip']}:{container_port['containerPort']}"
        return None

    def _choose(self, key: ServiceKey, port: Mapping[str, Any], state: ServiceState) -> str | None:
        spec = state.service["spec"]
        found = self._usable(port, state)
        if not found:
            return None
        pin = key, port["port"]
        if spec.get("sessionAffinity") == "ClientIP":
            if self._pinned.get(pin) not in found:
                self._pinned[pin] = random.choice(found)  # noqa: S311 - not for security
            return self._pinned[pin]
        return random.choice(found)  # noqa: S311 - not for security

    def _usable(self, port: Mapping[str, Any], state: ServiceState) -> list[str]:
        local = state.service["spec"].get("internalTrafficPolicy") == "Local"
        ready: list[str] = []
        terminating: list[str] = []
        for endpoint_slice in state.slices:
            numbers = [
                slice_port["port"]
                for slice_port in endpoint_slice["ports"]
                if (slice_port.get("name") or "") == (port.get("name") or "")
            ]
            for entry in endpoint_slice["endpoints"]:
                if self._is_invalid_endpoint(entry["addresses"][0]) or (local and entry.get("nodeName") != self._node):
                    continue
                targets = [f"{entry['addresses'][0]}:{number}" for number in numbers]
                conditions = entry.get("conditions") or {}
                if conditions.get("ready", True):
                    ready += targets
                elif conditions.get("serving") and conditions.get("terminating"):
                    terminating += targets
        return ready or terminating

    @property
    def _node(self) -> str:
        return self.config.node_name if self.config else ""

    def _is_invalid_endpoint(self, text: str) -> bool:
        address = ipaddress.ip_address(text)
        ranges = [ipaddress.ip_network(cidr) for cidr in (self.config.service_cidrs if self.config else ())]
        return address.is_loopback or address.is_link_local or any(address in network for network in ranges)

    def _problems(self, services: Iterable[tuple[ServiceKey, ServiceState]]) -> list[ProxyProblem]:
        found: list[ProxyProblem] = []
        for key, state in services:
            addresses = [e["addresses"][0] for endpoint_slice in state.slices for e in endpoint_slice["endpoints"]]
            bad = [a for a in addresses if self._is_invalid_endpoint(a)]
            found += [ProxyProblem(key, "InvalidEndpoint", f"endpoint {a} is not served") for a in bad]
            owner = self._owner_of(key, state)
            if owner is not None:
                found.append(ProxyProblem(key, "AddressInUse", f"it belongs to Service {owner[0]}/{owner[1]}"))
        return found

    def _owner_of(self, key: ServiceKey, state: ServiceState) -> ServiceKey | None:
        """Return an earlier Service that has one of the external addresses."""
        mine = set(state.service["spec"].get("externalIPs") or ())
        for other, other_state in self.services.items():
            if other == key:
                return None
            if mine & set(other_state.service["spec"].get("externalIPs") or ()):
                return other
        return None
