"""A node's certificate makes volumes for the claims that it was selected for, and shows nobody else's files."""

import pytest

from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass_admission.node_restriction import NodeRestriction

NODE = UserInfo("system:node:n1", ("system:nodes",))
SELECTED, MADE_BY = "volume.kubernetes.io/selected-node", "volume.windlass.dev/node"


def claim(node="n1", **metadata):
    return {"metadata": {"name": "data", "uid": "u", "annotations": {SELECTED: node, "a": "b"}, **metadata}, "spec": {}}


class Reader:
    CLAIMS = (claim(), {**claim("n2"), "metadata": {**claim("n2")["metadata"], "name": "far"}})

    def get(self, _resource, _namespace, name):
        return next((one for one in self.CLAIMS if one["metadata"]["name"] == name), None)

    def list(self, _resource, _namespace, _field_selector):
        return [{"spec": {"nodeName": "n1", "volumes": [{"persistentVolumeClaim": {"claimName": "used"}}]}}]


def affinity(node, *other_terms):
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    return {"required": {"nodeSelectorTerms": [term, *other_terms]}}


def volume(made_by="n1", claim_name="data", claim_uid="u", **spec):
    reference = {"namespace": "ns", "name": claim_name, "uid": claim_uid}
    source = spec or {"local": {"path": "/v"}, "nodeAffinity": affinity("n1")}
    return {"metadata": {"name": "pv", "annotations": {MADE_BY: made_by}}, "spec": {"claimRef": reference, **source}}


def write(resource, obj, old=None, subresource=""):
    operation = "DELETE" if obj is None else "UPDATE" if old else "CREATE"
    request = AdmissionRequest(
        operation, "", "v1", "", resource, subresource, "", "x", obj, old, NODE, False, Reader(), []
    )
    NodeRestriction().validate(request)


def test_provisioning_writes_are_allowed():
    write("persistentvolumes", volume())
    write("persistentvolumes", volume(claim_name="gone"))
    write("persistentvolumes", volume(claim_name="far", claim_uid="that of a deleted claim"))
    write("persistentvolumes", None, volume())
    write("persistentvolumeclaims", claim(labels={}), claim())
    write("persistentvolumes", volume(nfs={"server": "s"}))
    write("persistentvolumes", {**volume(), "status": {}}, volume())
    write("persistentvolumeclaims", claim(annotations={"a": "b"}), claim())


@pytest.mark.parametrize(
    ("obj", "old", "words"),
    [
        (volume("n2"), None, "may only write volumes that it provisioned"),
        (volume(), volume("n2"), "did not provision it"),
        (None, volume("n2"), "did not provision it"),
        (volume(claim_name="far"), None, "was not selected for the claim ns/far"),
        (volume(claim_name="far"), volume(), "may not rebind a volume to another claim"),
        (volume(hostPath={"path": "/"}), None, "other nodes' files"),
        (volume(local={"path": "/"}, nodeAffinity=affinity("n2")), None, "other nodes' files"),
        (volume(local={"path": "/"}, nodeAffinity=affinity("n1", {"matchFields": []})), None, "other nodes' files"),
        (volume(local={"path": "/"}), None, "other nodes' files"),
        ({**volume(), "spec": {"nfs": {}}}, None, "only provision volumes for claims"),
    ],
)
def test_volumes_of_others_are_rejected(obj, old, words):
    with pytest.raises(ForbiddenError, match=words):
        write("persistentvolumes", obj, old)


@pytest.mark.parametrize(
    ("new", "old"),
    [
        (claim(annotations={}), claim()),
        (claim("n2"), claim()),
        (claim(labels={"a": "b"}), claim()),
        (claim(), claim(finalizers=["kubernetes.io/pvc-protection"])),
        (claim(ownerReferences=[{"name": "n1"}]), claim()),
        ({**claim(), "spec": {"volumeName": "pv"}}, claim()),
        (claim(annotations={"a": "b"}), claim("n2")),
    ],
)
def test_a_node_may_only_remove_a_claims_selected_node(new, old):
    with pytest.raises(ForbiddenError, match="may only remove its own selected-node annotation"):
        write("persistentvolumeclaims", new, old)


@pytest.mark.parametrize("own", [claim(), claim("n2", name="used"), claim(name="used", annotations={})])
def test_a_node_reports_the_expansion_of_a_claim_that_it_provisioned_or_uses(own):
    old = {**own, "status": {"phase": "Bound", "conditions": [{"type": "Resizing"}]}}
    size, resizing = {"storage": "2Gi"}, {"storage": "NodeResizeInProgress"}
    grown = {"capacity": size, "allocatedResources": size, "allocatedResourceStatuses": resizing}
    write("persistentvolumeclaims", {**old, "status": {"phase": "Bound", "accessModes": [], **grown}}, old, "status")


@pytest.mark.parametrize(
    ("new", "old"),
    [
        (claim(annotations={SELECTED: "n1", "a": "other"}), claim()),
        (claim("n2"), claim()),
        ({**claim(), "status": {"phase": "Lost"}}, claim()),
        ({**claim("n2"), "status": {"capacity": {"storage": "2Gi"}}}, claim("n2")),
    ],
)
def test_a_node_changes_nothing_else_through_a_claims_status(new, old):
    with pytest.raises(ForbiddenError, match="may only update the resize status of its own claims"):
        write("persistentvolumeclaims", new, old, "status")


def with_conditions(obj, *types):
    return {**obj, "status": {"phase": "Bound", "conditions": [{"type": kind, "status": "True"} for kind in types]}}


@pytest.mark.parametrize("obj", [claim("n2"), claim("n2", name="used")], ids=["without a pod", "with a pod"])
def test_a_node_writes_only_its_own_unsent_writes(obj):
    own = "unsent.windlass.dev/n1"
    other = "unsent.windlass.dev/n10"
    write("persistentvolumeclaims", with_conditions(obj, own, other), with_conditions(obj, other), "status")
    write("persistentvolumeclaims", with_conditions(obj, other), with_conditions(obj, other, own), "status")
    for new, old in (((own,), (own, other)), ((own, other), (own,))):
        with pytest.raises(ForbiddenError, match="its own unsent writes"):
            write("persistentvolumeclaims", with_conditions(obj, *new), with_conditions(obj, *old), "status")


def test_a_node_without_a_pod_changes_no_other_condition():
    with pytest.raises(ForbiddenError):
        write(
            "persistentvolumeclaims", with_conditions(claim("n2"), "Resizing"), with_conditions(claim("n2")), "status"
        )


def test_of_a_snapshot_content_a_node_writes_only_the_status_and_finalizers():
    def content(policy="Retain", made_by="n1", **metadata):
        return {"metadata": {"annotations": {MADE_BY: made_by}, **metadata}, "spec": {"deletionPolicy": policy}}

    write("volumesnapshotcontents", {**content(finalizers=["a"]), "status": {"readyToUse": True}}, content())
    for changed in (content(policy="Delete"), content(made_by="n2")):
        with pytest.raises(ForbiddenError, match="may only update the status and finalizers"):
            write("volumesnapshotcontents", changed, content())
