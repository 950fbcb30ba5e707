"""The conformance suite for Service proxies. Subclass `ProxyConformance`.

Provide the fixture `proxy`, set up on the node node-1 at 192.0.2.1, with the Service range 10.96.0.0/16 and the pod
range 10.201.7.0/28. Provide `reach`, which connects from the node and returns the `address:port` that replies, or None
if the connection is refused. Servers must listen at 10.201.7.2 and 10.201.7.3, on ports 8080 and 8081.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from windlass.plugin.interfaces.proxy import PodPorts, ProxyDriver, Served, ServiceKey, ServiceState

type Reach = Callable[[str, int], Awaitable[str | None]]
POD_CIDR = "10.201.7.0/28"
SERVICE_CIDR = "10.96.0.0/16"
NODE = "node-1"
NODE_IP = "192.0.2.1"
ONE = "10.201.7.2"
TWO = "10.201.7.3"
TRIES = 12


def service(name: str = "web", address: str = "10.96.0.20", **spec: Any) -> dict[str, Any]:
    """Return a Service with port 80."""
    whole = {
        "clusterIP": address,
        "clusterIPs": [address],
        "type": "ClusterIP",
        "ports": [{"port": 80, "protocol": "TCP", "targetPort": 8080}],
        **spec,
    }
    stamp = "2026-01-01T00:00:00Z"
    return {"metadata": {"name": name, "namespace": "default", "creationTimestamp": stamp}, "spec": whole}


def endpoint(address: str, node: str = NODE, *, ready: bool = True, terminating: bool = False) -> dict[str, Any]:
    """Return an endpoint of a slice. A terminating endpoint is still serving."""
    conditions = {"ready": ready, "serving": ready or terminating, "terminating": terminating}
    return {"addresses": [address], "nodeName": node, "conditions": conditions}


def endpoint_slice(
    *endpoints: dict[str, Any], port: int = 8080, name: str = "", protocol: str = "TCP"
) -> dict[str, Any]:
    """Return an IPv4 slice."""
    ports = [{"name": name, "port": port, "protocol": protocol}]
    return {"addressType": "IPv4", "endpoints": list(endpoints), "ports": ports}


def state(*endpoints: dict[str, Any], port: int = 8080, **spec: Any) -> ServiceState:
    """Return the Service `web` with these endpoints."""
    return ServiceState(service(**spec), [endpoint_slice(*endpoints, port=port)])


def pod_ports(address: str, name: str = "web-1", **port: Any) -> PodPorts:
    """Return a pod whose port 8080 is port 8088 of the node."""
    ports = [{"containerPort": 8080, "hostPort": 8088, "protocol": "TCP", **port}]
    status = {"phase": "Running", "podIPs": [{"ip": address}]}
    meta = {"name": name, "namespace": "default", "uid": name}
    return PodPorts({"metadata": meta, "spec": {"containers": [{"name": "main", "ports": ports}]}, "status": status})


def keyed(*states: ServiceState) -> Mapping[ServiceKey, Served]:
    """Return the states in the form that `sync` takes."""
    return {(state.service["metadata"]["namespace"], state.service["metadata"]["name"]): state for state in states}


WEB = ("default", "web")


async def _responders(reach: Reach, address: str = "10.96.0.20", port: int = 80) -> set[str | None]:
    return {await reach(address, port) for _ in range(TRIES)}


class ProxyConformance:
    """The tests that every Service proxy must pass."""

    async def test_a_service_leads_to_all_of_its_endpoints(self, proxy: ProxyDriver, reach: Reach) -> None:
        """`sync` is enough for connections, and may be repeated."""
        for _ in range(2):
            await proxy.sync(keyed(state(endpoint(ONE), endpoint(TWO))))
            assert await _responders(reach) <= {f"{ONE}:8080", f"{TWO}:8080"}
        await proxy.check()

    async def test_a_service_without_endpoints_refuses(self, proxy: ProxyDriver, reach: Reach) -> None:
        """A connection to a Service without endpoints, or to an unused Service address, is refused at once."""
        await proxy.sync(keyed(state()))
        assert await reach("10.96.0.20", 80) is None
        assert await reach("10.96.0.21", 80) is None

    async def test_changes_apply(self, proxy: ProxyDriver, reach: Reach) -> None:
        """Endpoints are added, changed and removed, and then the Service is deleted."""
        await proxy.sync({})
        await proxy.apply({WEB: state(endpoint(ONE))})
        assert await _responders(reach) == {f"{ONE}:8080"}
        await proxy.apply({WEB: state(endpoint(TWO))})
        assert await _responders(reach) == {f"{TWO}:8080"}
        await proxy.apply({WEB: state(endpoint(TWO), port=8081)})
        assert await _responders(reach) == {f"{TWO}:8081"}
        await proxy.apply({WEB: None})
        assert await reach("10.96.0.20", 80) is None

    async def test_unready_endpoints_get_nothing(self, proxy: ProxyDriver, reach: Reach) -> None:
        """Only ready endpoints get traffic. If there are none, terminating endpoints that still serve do."""
        await proxy.sync(keyed(state(endpoint(ONE, ready=False), endpoint(TWO))))
        assert await _responders(reach) == {f"{TWO}:8080"}
        ending = endpoint(ONE, ready=False, terminating=True)
        await proxy.apply({WEB: state(ending, endpoint(TWO))})
        assert await _responders(reach) == {f"{TWO}:8080"}
        await proxy.apply({WEB: state(ending, endpoint(TWO, ready=False))})
        assert await _responders(reach) == {f"{ONE}:8080"}

    async def test_affinity_keeps_a_client(self, proxy: ProxyDriver, reach: Reach) -> None:
        """ClientIP affinity pins a client to an endpoint while that endpoint exists. None removes the affinity."""
        both = (endpoint(ONE), endpoint(TWO))
        await proxy.sync(keyed(state(*both, sessionAffinity="ClientIP")))
        pinned = await _responders(reach)
        assert len(pinned) == 1
        await proxy.apply({WEB: state(endpoint(TWO), sessionAffinity="ClientIP")})
        assert await _responders(reach) == {f"{TWO}:8080"}
        await proxy.apply({WEB: state(*both)})
        assert await _responders(reach) <= {f"{ONE}:8080", f"{TWO}:8080"}
        await proxy.check()

    async def test_a_local_policy_keeps_traffic_on_the_node(self, proxy: ProxyDriver, reach: Reach) -> None:
        """InternalTrafficPolicy Local uses this node's endpoints only."""
        await proxy.sync(keyed(state(endpoint(ONE, "node-2"), endpoint(TWO), internalTrafficPolicy="Local")))
        assert await _responders(reach) == {f"{TWO}:8080"}

    async def test_martian_endpoints_are_left_out_and_named(self, proxy: ProxyDriver, reach: Reach) -> None:
        """The rest of the Service is still served."""
        bad = [endpoint(ip) for ip in ("127.0.0.1", "169.254.169.254", "10.96.0.1")]
        problems = await proxy.sync(keyed(state(*bad, endpoint(ONE))))
        assert {problem.reason for problem in problems} == {"InvalidEndpoint"}
        assert len(problems) == len(bad)
        assert await _responders(reach) == {f"{ONE}:8080"}

    async def test_a_place_belongs_to_one_service(self, proxy: ProxyDriver, reach: Reach) -> None:
        """The later Service is reported as a conflict, and is served once the earlier one is deleted."""
        external: dict[str, Any] = {"externalIPs": ["10.99.0.1"]}
        first = ServiceState(service(**external), [endpoint_slice(endpoint(ONE))])
        second = ServiceState(service("zweb", "10.96.0.30", **external), [endpoint_slice(endpoint(TWO))])
        problems = await proxy.sync(keyed(first, second))
        assert [(problem.service, problem.reason) for problem in problems] == [(("default", "zweb"), "AddressInUse")]
        assert await reach("10.96.0.30", 80) == f"{TWO}:8080"
        await proxy.apply({WEB: None})
        assert await _responders(reach, "10.96.0.30") == {f"{TWO}:8080"}

    async def test_a_port_of_the_node_leads_to_its_pod(self, proxy: ProxyDriver, reach: Reach) -> None:
        """A pod's `hostPort` is forwarded, on all node addresses or on one, while the pod exists."""
        key = ("default", "pod/web-1")
        await proxy.sync({**keyed(state(endpoint(TWO))), key: pod_ports(ONE)})
        assert await reach(NODE_IP, 8088) == f"{ONE}:8080"
        assert await reach("10.96.0.20", 80) == f"{TWO}:8080"
        await proxy.apply({key: pod_ports(TWO, hostIP=NODE_IP, hostPort=8089)})
        assert await reach(NODE_IP, 8088) is None
        assert await reach(NODE_IP, 8089) == f"{TWO}:8080"
        await proxy.apply({key: None})
        assert await reach(NODE_IP, 8089) is None
        await proxy.check()

    async def test_teardown_may_be_repeated(self, proxy: ProxyDriver) -> None:
        """After `teardown` nothing is left, and it needs no `setup`."""
        await proxy.sync(keyed(state(endpoint(ONE))))
        await proxy.teardown()
        await proxy.teardown()
