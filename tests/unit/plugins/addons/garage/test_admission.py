"""No deletion leaves a file with a single copy."""

from types import SimpleNamespace

import pytest

from tests.support.garage_servers import members
from windlass import ForbiddenError
from windlass_garage.admission import OUT_OF_SERVICE, KeepCopies


def node(ready="True", taints=()):
    conditions = [{"type": "Ready", "status": ready}]
    return {"spec": {"taints": [{"key": key} for key in taints]}, "status": {"conditions": conditions}}


def delete(resource, name, objects, buckets=(), operation="DELETE"):
    reader = SimpleNamespace(get=lambda _resource, _namespace, key: objects.get(key), list=lambda _resource: buckets)
    request = SimpleNamespace(operation=operation, resource=resource, name=name, old=objects[name], reader=reader)
    KeepCopies().validate(request)


def cluster(c="Complete", **nodes):
    store = {"status": {"members": members(a="Complete", b="Complete", c=c)}}
    return {"cluster": store} | {f"node-{key}": nodes.get(f"node_{key}", node()) for key in "abcd"}


@pytest.mark.parametrize("state", ["Down", "CatchingUp", "Lacking", "Removed"])
def test_only_the_member_that_is_behind_can_be_removed(state):
    with pytest.raises(ForbiddenError, match=f"second-to-last copy of replicated files, because node-c is {state}"):
        delete("nodes", "node-a", cluster(state))
    delete("nodes", "node-c", cluster(state))
    delete("nodes", "node-d", cluster(state))
    delete("nodes", "node-a", cluster(state), operation="UPDATE")


@pytest.mark.parametrize("other", [None, node("Unknown")])
def test_a_second_removal_is_rejected_before_the_status_shows_the_first(other):
    delete("nodes", "node-a", cluster())
    with pytest.raises(ForbiddenError, match="node-b is Down"):
        delete("nodes", "node-a", cluster(node_b=other))


def test_only_a_fenced_machine_that_is_down_counts_as_lost():
    delete("nodes", "node-a", cluster("Down", node_a=node("Unknown", [OUT_OF_SERVICE])))
    for unfenced in (node("Unknown", ["other"]), node("True", [OUT_OF_SERVICE])):
        with pytest.raises(ForbiddenError):
            delete("nodes", "node-a", cluster("Down", node_a=unfenced))


def test_a_cluster_without_a_store_loses_nodes_freely():
    delete("nodes", "node-a", {"node-a": node()})


def test_the_store_stays_while_it_has_buckets():
    bucket = {"namespace": "shop", "name": "media"}
    with pytest.raises(ForbiddenError, match="it has the Buckets shop/media"):
        delete("filestores", "cluster", cluster(), [{"metadata": bucket}])
    delete("filestores", "cluster", cluster(), [{"metadata": bucket | {"deletionTimestamp": "2027-01-01T00:00:00Z"}}])
