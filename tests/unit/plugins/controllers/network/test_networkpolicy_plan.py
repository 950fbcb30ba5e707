"""Which pods the NetworkPolicy controller publishes, and which slices it writes."""

import pytest

from windlass_controllers.networkpolicy.plan import PeerSelection, copy_owner, plan_peer, shared_owner
from windlass_kinds.rules.policy_peers import PodPeer, all_pod_peers

DB = {"matchLabels": {"app": "db"}}
TO_DB = {"to": [{"podSelector": DB}]}


def policy(*egress):
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "p", "namespace": "default", "uid": "p"},
        "spec": {"policyTypes": ["Egress"], "egress": list(egress)},
    }


def pod(address, phase="Running", app="db", **spec):
    metadata = {"name": address, "namespace": "default", "uid": address, "labels": {"app": app}}
    return {"metadata": metadata, "spec": spec, "status": {"phase": phase, "podIP": address}}


def addresses(slices):
    return [endpoint["addresses"] for one in slices for endpoint in one["endpoints"]]


def plan(owner, pods, existing=(), *, with_copies=False):
    (peer,) = all_pod_peers(owner)
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default", "uid": "n"}}
    slice_owner = copy_owner(owner, peer) if with_copies else shared_owner(namespace, peer)
    return plan_peer(PeerSelection(peer, "default", {"default": {}}), pods, [slice_owner], existing)


def published(owner, pods, **options):
    created = plan(owner, pods, **options).create
    return [{**one, "metadata": {**one["metadata"], "name": f"p-{n}"}} for n, one in enumerate(created)]


def test_a_pod_with_other_labels_is_not_a_peer():
    assert addresses(published(policy(TO_DB), [pod("10.0.0.1"), pod("10.0.0.2", app="web")])) == [["10.0.0.1"]]


def test_terminated_and_host_network_pods_are_not_peers():
    """Their addresses belong to the node, or may belong to another pod by now."""
    pods = [pod("10.0.0.1"), pod("10.0.0.2", "Succeeded"), pod("10.0.0.3", "Failed"), pod("10.9.0.1", hostNetwork=True)]
    assert addresses(published(policy(TO_DB), pods)) == [["10.0.0.1"]]


def test_a_named_port_is_published_only_for_its_protocol():
    ports = [{"name": "dns", "containerPort": 53, "protocol": "UDP"}]
    rule = {"ports": [{"port": "dns", "protocol": "UDP"}, {"port": "dns"}]}
    (found,) = published(policy(rule), [pod("10.0.0.1", containers=[{"ports": ports}])])
    assert found["ports"] == [{"name": "dns", "protocol": "UDP", "port": 53}]


def test_slices_follow_the_pods():
    owner = policy(TO_DB)
    pods = [pod("10.0.0.1")]
    existing = published(owner, pods)
    unchanged = plan(owner, pods, existing)
    assert (unchanged.create, unchanged.update, unchanged.delete) == ([], [], [])
    assert addresses(plan(owner, [pod("10.0.0.2")], existing).update) == [["10.0.0.2"]]
    assert plan(owner, [], existing).delete == existing


def test_a_copy_has_the_labels_and_the_owner_that_the_preceding_release_reads():
    (copy,) = published(policy(TO_DB), [pod("10.0.0.1")], with_copies=True)
    assert copy["metadata"]["labels"] == {
        "endpointslice.kubernetes.io/managed-by": "networkpolicy-controller.windlass.dev",
        "networking.windlass.dev/policy-uid": "p",
        "networking.windlass.dev/peer": PodPeer(DB, None).name,
    }
    assert [(owner["kind"], owner["name"]) for owner in copy["metadata"]["ownerReferences"]] == [("NetworkPolicy", "p")]


@pytest.mark.parametrize(
    ("spec", "peers"),
    [
        ({}, []),
        ({"policyTypes": ["Ingress"], "egress": [TO_DB]}, []),
        ({"policyTypes": ["Egress"], "egress": [{}, {"to": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}]}, []),
        ({"policyTypes": ["Egress"], "egress": [{"to": [{"namespaceSelector": DB}]}]}, [PodPeer({}, DB)]),
        ({"policyTypes": ["Egress"], "egress": [{"ports": [{"port": "a"}]}]}, [PodPeer({}, {}, (("a", "TCP"),))]),
        ({"policyTypes": ["Ingress"], "ingress": [{"ports": [{"port": "http"}]}]}, []),
    ],
)
def test_only_selectors_in_force_are_peers(spec, peers):
    assert list(all_pod_peers({"spec": spec})) == peers


def test_the_name_of_a_peer_is_stable():
    """The controller and the agents compute it separately, and may run different releases."""
    assert PodPeer({"matchLabels": {"b": "2", "a": "1"}}, None).name == "78fef45fce9de7c3"
