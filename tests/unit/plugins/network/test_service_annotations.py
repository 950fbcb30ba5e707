"""All ports, host addresses, unready endpoints and waiting connections."""

import asyncio
import socket
from dataclasses import replace

import pytest
from pyroute2.netlink.nfnetlink.nfctsocket import IPS_DST_NAT

from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass.testing.conformance.proxy import NODE, ONE, POD_CIDR, SERVICE_CIDR, TWO, endpoint, state
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.nftables.flows import Flow, UdpFrontends
from windlass_network.nftables.ruleset import render
from windlass_network.services import frontends as planning
from windlass_network.services.frontends import WAIT, Endpoint, Frontend, plan_frontends
from windlass_network.userspace.claims import Balancer, places_of
from windlass_network.userspace.tcp import TcpListener

CONFIG = NodeProxyConfig(NODE, ["192.0.2.1"], [POD_CIDR], [SERVICE_CIDR])


def frontends(key, value, *endpoints, **spec):
    served = state(*endpoints, **spec)
    served.service["metadata"]["annotations"] = {f"windlass.dev/{key}": value}
    return plan_frontends(served, CONFIG)[0]


@pytest.mark.parametrize(("other", "used"), [([], ONE), ([endpoint(TWO)], TWO)])
def test_unready_endpoints_are_only_a_fallback(other, used):
    (frontend,) = frontends("unready-fallback", "true", endpoint(ONE, ready=False), *other)
    assert frontend.endpoints == (Endpoint(used, 8080),)


def test_a_udp_flow_to_any_port_follows_the_endpoints():
    _, all_ports = frontends("all-ports", "true", endpoint(ONE))
    served = UdpFrontends([all_ports], [])
    for receiver, is_stale in ((ONE, False), (TWO, True)):
        addresses = Endpoint("192.0.2.9", 1), Endpoint(all_ports.address, 8125), Endpoint(receiver, 8125)
        assert served.is_stale(Flow(socket.IPPROTO_UDP, *addresses, IPS_DST_NAT, SERVICE_CONNECTION_MARK)) == is_stale
    assert places_of(all_ports, CONFIG) == []


def test_loopback_leads_only_to_the_nodes_own_pods():
    _, private = frontends("host-address", "127.0.0.1", endpoint(ONE), endpoint(TWO, "node-2"))
    assert (private.address, private.on_node, private.endpoints) == ("127.0.0.1", True, (Endpoint(ONE, 8080),))


@pytest.mark.parametrize(("node", "masquerade"), [(NODE, False), ("node-2", True)])
def test_a_client_keeps_its_address_if_the_pods_are_local(node, masquerade):
    _, public = frontends("host-address", "0.0.0.0", endpoint(ONE, node))
    assert (public.address, public.masquerade) == ("", masquerade)


@pytest.mark.parametrize(
    ("address", "spec"), [("no address", {}), ("0.0.0.0", {"loadBalancerSourceRanges": ["192.0.2.0/24"]})]
)
def test_no_host_port_for_an_invalid_address_or_past_source_ranges(address, spec):
    assert not any(found.on_node for found in frontends("host-address", address, endpoint(ONE), **spec))


def test_ports_beyond_the_budget_are_reported_and_not_planned(monkeypatch):
    monkeypatch.setattr(planning, "MAX_TARGETS", 1000)
    ports = [{"name": f"p{number}", "port": number} for number in range(1, 101)]
    served = state(endpoint(ONE), endpoint(TWO))
    served.service["spec"].update(ports=ports, externalIPs=[f"198.51.100.{number}" for number in range(1, 10)])
    found, (problem,) = plan_frontends(served, CONFIG)
    assert (len(found), {frontend.port for frontend in found}) == (40, {1, 2, 3, 4})
    assert problem.reason == "TooManyTargets"
    assert problem.message.startswith("only the first 4 of 100 ports are served")


def test_a_held_service_drops_new_connections_to_every_port():
    served = replace(state(endpoint(ONE)), is_held=True)
    served.service["metadata"]["annotations"] = {"windlass.dev/all-ports": "true", "windlass.dev/host-address": "::"}
    places = render(plan_frontends(served, CONFIG)[0]).places.values()
    verdicts = {name: verdict for place in places for (name, _), verdict in place.items()}
    assert verdicts == dict.fromkeys(("unserved4", "unservednode4", "allports4"), "drop")


@pytest.mark.parametrize("response", [b"new", b""], ids=["replaced", "not replaced"])
async def test_the_userspace_proxy_keeps_a_connection_until_the_hold_ends(response, monkeypatch):
    held, accepted = Frontend(4, "", "tcp", 80, (), no_endpoints_action=WAIT), asyncio.Event()
    balancer = Balancer(held)
    monkeypatch.setattr(balancer, "allows", lambda _client: accepted.set() or True)
    listener = TcpListener(opened := socket.create_server(("127.0.0.1", 0)), balancer)
    await listener.start()
    reader, writer = await asyncio.open_connection(*opened.getsockname())
    await accepted.wait()
    async with await asyncio.start_server(lambda _, out: (out.write(b"new"), out.close()), "127.0.0.1") as pod:
        if response:
            listener.follow(Frontend(4, "", "tcp", 80, (Endpoint(*pod.sockets[0].getsockname()),)))
        listener.close()
        assert await reader.read() == response
    writer.close()


def test_the_userspace_proxy_closes_an_ip_family_without_a_source_range():
    whole = state(endpoint(ONE), type="LoadBalancer", loadBalancerSourceRanges=["2001:db8::/32"])
    whole.service["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
    found, _ = plan_frontends(whole, CONFIG)
    allowed = {frontend.address: Balancer(frontend).allows("192.0.2.7") for frontend in found}
    assert allowed == {"10.96.0.20": True, "203.0.113.6": False}
