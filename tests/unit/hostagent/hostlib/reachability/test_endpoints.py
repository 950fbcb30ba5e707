"""Which endpoints are removed for an unreachable node, and which are probed."""

import pytest

from tests.support.reachability import endpoint_slice, host_ip, pod_ip, pod_on
from windlass_hostlib.reachability.endpoints import endpoint_targets, without_unreachable


def remaining(*slices):
    return [[one["nodeName"] for one in found["endpoints"]] for found in without_unreachable(slices, {"n2", "n3"})]


def test_a_slice_may_become_empty_if_another_serves_its_ports():
    whole = endpoint_slice("web", [pod_on(2), pod_on(3)])
    assert remaining(endpoint_slice("web", [pod_on(1), pod_on(2)]), whole) == [["n1"], []]
    assert len(whole["endpoints"]) == 2, "a cached object was changed"


@pytest.mark.parametrize(
    "other",
    [
        endpoint_slice("web", []),
        endpoint_slice("web", [pod_on(1, ready=False)]),
        endpoint_slice("web", [pod_on(1, ready=True, terminating=True)]),
        endpoint_slice("web", [pod_on(1)], port="metrics"),
        endpoint_slice("web", [pod_on(1)], family="IPv6"),
    ],
)
def test_the_last_endpoints_of_a_port_and_family_are_kept(other):
    assert remaining(endpoint_slice("web", [pod_on(2), pod_on(3)]), other)[0] == ["n2", "n3"]


def test_the_last_endpoint_is_removed_on_request():
    (reduced,) = without_unreachable([endpoint_slice("db", [pod_on(2)])], ["n2"], keeps_last=False)
    assert reduced["endpoints"] == []


def test_two_ready_pods_are_probed_before_any_on_the_host_network():
    addresses = host_ip(2), "db.example", pod_ip(2, 3), pod_ip(2, 3), pod_ip(2, 4), pod_ip(2, 5)
    endpoints = [pod_on(1), pod_on(2, ready=False), *({"addresses": [ip], "nodeName": "n2"} for ip in addresses)]
    found = endpoint_targets([endpoint_slice("web", endpoints)], ["n2"], [host_ip(2)])
    assert found == [(pod_ip(2, 3), 8080), (pod_ip(2, 4), 8080)]
    assert endpoint_targets([endpoint_slice("web", endpoints[:3])], ["n2"], [host_ip(2)]) == [(host_ip(2), 8080)]


def test_a_udp_endpoint_is_probed_on_the_discard_port():
    dns = {**endpoint_slice("dns", [pod_on(2)]), "ports": [{"port": 53, "protocol": "UDP"}]}
    assert endpoint_targets([dns], ["n2"], ()) == [(pod_ip(2), 9)]
