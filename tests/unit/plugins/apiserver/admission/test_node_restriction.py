"""NodeRestriction on its own. `tests/unit/plugins/apiserver/api/test_node_access.py` has the cases that are compared with Kubernetes."""

import pytest

from windlass.errors import AlreadyExistsError, ForbiddenError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass.testing.reader import FakeReader
from windlass_admission.node_restriction import NodeRestriction

NODE = UserInfo("system:node:n1", ("system:nodes",))
OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "u1", "controller": True}
ROLE = {"node-role.kubernetes.io/worker": ""}


def node(name="n1", *cidrs, **metadata):
    spec = {"podCIDR": cidrs[0], "podCIDRs": list(cidrs)} if cidrs else {}
    return {"metadata": {"name": name, "uid": "u1", **metadata}, "spec": spec}


def write(resource, obj, old=None, *, subresource="", nodes=(), user=NODE):
    operation = "DELETE" if obj is None else "UPDATE" if old else "CREATE"
    name, reader = (obj or old)["metadata"]["name"], FakeReader()
    for one in nodes:
        reader.put("nodes", one)
    NodeRestriction().validate(
        AdmissionRequest(operation, "", "v1", "", resource, subresource, "", name, obj, old, user, False, reader, [])
    )


def test_a_user_who_is_only_named_like_a_node_is_not_restricted():
    write("nodes", node("n2", labels=ROLE), user=UserInfo(NODE.name))


def test_an_agent_whose_node_has_a_reserved_label_learns_that_the_node_exists():
    with pytest.raises(AlreadyExistsError):
        write("nodes", node(labels=ROLE), nodes=[node(labels=ROLE)])


def test_an_empty_list_equals_a_missing_one():
    write("nodes", {**node(ownerReferences=[]), "spec": {"taints": []}}, node())


@pytest.mark.parametrize("resource", ["leases", "csinodes", "pluginreports"])
def test_a_node_creates_only_its_own_record(resource):
    write(resource, {"metadata": {"name": "n1"}})
    with pytest.raises(ForbiddenError, match="may only write its own"):
        write(resource, {"metadata": {"name": "n2"}})


@pytest.mark.parametrize("cidrs", [["10.0.1.7/24"], ["10.0.2.0/24", "fd00:1::/64"]])
def test_no_part_of_a_pod_range_may_belong_to_another_node(cidrs):
    other = node("n2", "10.0.1.0/24", "fd00:1::/64")
    with pytest.raises(ForbiddenError, match="overlaps the pod CIDR of node n2"):
        write("nodes", node("n1", *cidrs), nodes=[other])


def test_a_node_keeps_the_pod_range_that_it_has():
    own = node("n1", "10.0.1.0/24")
    write("nodes", own, nodes=[own])
    write("nodes", own, own, nodes=[node("n2", "10.0.0.0/16")])


def test_a_node_does_not_give_its_pod_an_owner():
    pod = {"metadata": {"name": "p"}, "spec": {"nodeName": "n1"}}
    with pytest.raises(ForbiddenError, match="may not change its ownerReferences"):
        write("pods", {**pod, "metadata": {"name": "p", "ownerReferences": [OWNER]}}, pod, subresource="status")


def mirror(*containers):
    owners = [{**OWNER, "blockOwnerDeletion": False}]
    metadata = {"name": "p", "annotations": {"kubernetes.io/config.mirror": "hash"}, "ownerReferences": owners}
    volumes = [{"name": "v", "downwardAPI": {}}]
    return {"metadata": metadata, "spec": {"nodeName": "n1", "containers": list(containers), "volumes": volumes}}


def test_a_mirror_pod_may_use_values_and_its_own_fields():
    variables = [{"name": "A", "value": "a"}, {"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]
    write("pods", mirror({"env": variables}), nodes=[node()])


def test_every_container_of_a_mirror_pod_is_checked():
    with pytest.raises(ForbiddenError, match="environment"):
        write("pods", mirror({}, {"envFrom": [{"secretRef": {"name": "s"}}]}), nodes=[node()])
