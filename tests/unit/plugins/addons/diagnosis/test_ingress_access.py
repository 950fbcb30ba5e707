"""`why` names a host that two namespaces serve, and a NetworkPolicy that cuts off an Ingress."""

import pytest

from tests.support.ingresses import ingress
from tests.support.workloads import core, service
from tests.unit.plugins.addons.diagnosis.conftest import READY, FixedCluster
from windlass_diagnosis.checks.ingress_access import blocked_by_policy, shared_host
from windlass_kinds.rules.ingress_hosts import SHARED_WITH
from windlass_kinds.rules.isolation import isolation_policy

CLASS = {"kind": "IngressClass", "metadata": {"name": "nginx"}, "spec": {"controller": "windlass.dev/nginx"}}
NODES = [
    core(
        "Node",
        f"node{n}",
        spec={"podCIDRs": [f"10.244.{n}.0/24"]},
        status={"addresses": [{"address": f"192.0.2.{n}"}]},
    )
    for n in (1, 2)
]


async def causes(check, subject, objects, forbidden=()):
    cluster = FixedCluster(objects, "", forbidden)
    found = [problem.cause async for problem in check(subject, cluster)]
    assert cluster.skipped == {}
    return found


@pytest.mark.parametrize(
    ("host", "namespace", "allowed", "is_named"),
    [
        ("a.example", "staging", "", True),
        ("*.example", "staging", "other", True),
        ("a.example", "staging", "staging", False),
        ("a.example", "shop", "", False),
        ("b.example", "staging", "", False),
    ],
)
async def test_a_shared_host_is_named_at_both_ingresses(host, namespace, allowed, is_named):
    own = ingress()
    own["metadata"]["annotations"][SHARED_WITH] = allowed
    other = ingress("other", host=host)
    other["metadata"]["namespace"] = namespace
    for subject, name in ((own, "staging/other"), (other, "shop/main")):
        expected = [f"It shares the host a.example with Ingress {name}."] if is_named else []
        assert await causes(shared_host, subject, [own, other]) == expected
    assert not await causes(shared_host, own, [own, other], ["ingresses"])


async def test_the_newer_ingress_cannot_declare_the_host_shared():
    own = ingress()
    own["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    other = ingress("other")
    other["metadata"].update(namespace="staging", creationTimestamp="2026-01-02T00:00:00Z")
    other["metadata"]["annotations"][SHARED_WITH] = "*"
    assert await causes(shared_host, own, [own, other])
    assert await causes(shared_host, other, [own, other])


@pytest.mark.parametrize("forbidden", [(), ("nodes", "ingressclasses")])
@pytest.mark.parametrize(
    ("rule", "ingress_node", "is_named"),
    [
        ({"from": [{"podSelector": {}}]}, 1, True),
        ({"ports": [{"port": 80}]}, 1, True),
        ({"from": [{"podSelector": {}}]}, 2, False),
        ({"ports": [{"port": 8080}]}, 1, False),
        ({"from": [{"ipBlock": {"cidr": "10.244.0.0/16"}}]}, 1, False),
        (None, 1, False),
    ],
)
async def test_a_policy_that_shuts_out_the_ingress_is_named(rule, ingress_node, is_named, forbidden):
    spec = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [rule]}
    policy = {"metadata": {"name": "closed"}, "spec": spec} if rule else isolation_policy("all")
    status = {**READY, "hostIP": "192.0.2.2"}
    pod = core("Pod", "web-0", {"labels": {"app": "web"}}, spec={"containers": [], "nodeName": "node2"}, status=status)
    backend = service("web", ports=[{"port": 80, "targetPort": 8080}])
    subject = {**ingress(), "status": {"loadBalancer": {"ingress": [{"ip": f"192.0.2.{ingress_node}"}]}}}
    objects = [{"kind": "NetworkPolicy", **policy}, pod, backend, CLASS, *NODES]
    found = await causes(blocked_by_policy, subject, objects, forbidden)
    assert ["NetworkPolicy closed keeps the ingress" in cause for cause in found] == [True] * is_named
