"""Replacing an object with its own file changes nothing, for every kind, while the controllers run."""

from functools import reduce
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from windlass.apis.resources import PERSISTENTVOLUMES, SECRETS
from windlass.client.discovery import discover
from windlass.errors import InvalidError
from windlass_cluster.rollouts import wire
from windlass_images.references import PUSHED_IMAGES
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

FILES = yaml.safe_load(Path(__file__).with_name("own_files.yaml").read_text())
REJECTED = {
    ("Job", "once"): "spec.selector",
    ("PersistentVolumeClaim", "matched"): "spec",
    ("Pod", "bare"): "spec",
}
"""Kubernetes rejects these too, because the file lacks an immutable value that the cluster has set."""
VARYING = {
    "Deployment": ("metadata.generation", "status.observedGeneration"),  # removing the revision annotation counts
    "Ingress": ("metadata.generation", "spec.ingressClassName"),  # the default class is set only on creation
    "Lease": ("spec.renewTime",),
}
ROLLED_OUT = [("deployments", "web"), ("daemonsets", "agent"), ("statefulsets", "db")]

pytestmark = pytest.mark.windlass(
    virtual_clock=True, config={"windlass-network-loadbalancer": {"pools": ["192.0.2.64/28"]}}
)


def key_of(obj):
    return obj["kind"], obj["metadata"]["name"]


async def replaceable(client):
    """Return the resources that users replace. Only commands and machines write those of rollouts and images.

    Only the API server writes releases.
    """
    internal = (wire.GROUP, PUSHED_IMAGES.group)
    resources = [found for found in (await discover(client)).resources if found.resource.group not in internal]
    resources = [found for found in resources if found.kind not in ("Release", "ReleaseContent")]
    return {(found.resource.api_version, found.kind): found.resource for found in resources if "update" in found.verbs}


def essence(obj):
    """Return an object without what changes with time or with any write, in Kubernetes too."""
    obj["metadata"] = {key: value for key, value in obj["metadata"].items() if value}
    for path in ("metadata.resourceVersion", "metadata.managedFields", *VARYING.get(obj["kind"], ())):
        *parents, last = path.split(".")
        reduce(lambda part, key: part.get(key, {}), parents, obj).pop(last, None)
    if obj["kind"] == "Node":  # the controller adds them again
        obj["spec"]["taints"] = {(taint["key"], taint["effect"]) for taint in obj["spec"].get("taints", ())}
    return obj


async def read_all(client):
    objects = {}
    for (_, kind), resource in (await replaceable(client)).items():
        for obj in (await client.list(resource))["items"]:
            objects[kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]] = essence(
                {**obj, "kind": kind}
            )
    return objects


async def replace_all(client):
    """Send each file as `kubectl replace` does, with the current resourceVersion. Return the rejections."""
    resources = await replaceable(client)
    rejected = {}
    for file in FILES:
        resource = resources[file["apiVersion"], file["kind"]]
        namespace = "default" if resource.namespaced else ""
        current = await client.get(resource, file["metadata"]["name"], namespace)
        metadata = {
            **file["metadata"],
            "namespace": namespace,
            "resourceVersion": current["metadata"]["resourceVersion"],
        }
        try:
            await client.update(resource, {**file, "metadata": metadata})
        except InvalidError as error:
            rejected[key_of(file)] = str(error)
    return rejected


@pytest.fixture(scope="module")
def outcome(windlass_module_cluster):
    cluster = windlass_module_cluster
    cluster.apply(*FILES)
    cluster.advance(5)
    # Revision 2 is not what a controller would count if it had lost its record.
    for plural, name in ROLLED_OUT:
        for annotations in ({"release": "other"}, None):
            cluster.patch(plural, name, {"spec": {"template": {"metadata": {"annotations": annotations}}}})
            cluster.advance(5)
    cluster.advance(90)
    cluster.patch("nodes", "spare", {"metadata": {"annotations": {JOIN_KEY: "fingerprint"}}})
    before = cluster.run(read_all)
    rejected = cluster.run(replace_all)
    cluster.advance(20)
    return SimpleNamespace(before=before, after=cluster.run(read_all), rejected=rejected)


@pytest.mark.usefixtures("outcome")
def test_every_kind_has_a_file(windlass_module_cluster):
    assert set(windlass_module_cluster.run(replaceable)) == {(file["apiVersion"], file["kind"]) for file in FILES}


def test_the_controllers_had_records_to_lose(outcome):
    def found(kind, name):
        return outcome.before[kind, "default", name]

    assert found("Deployment", "web")["metadata"]["annotations"]["deployment.kubernetes.io/revision"] == "3"
    assert found("Service", "balanced")["status"]["loadBalancer"]["ingress"]
    assert found("VolumeSnapshot", "taken")["status"]["boundVolumeSnapshotContentName"]
    assert found("Secret", "token")["data"]["token"]
    assert found("CronJob", "often")["status"]["active"]
    phases = [found("PersistentVolumeClaim", name)["status"]["phase"] for name in ("matched", "named", "waiting")]
    assert phases == ["Bound", "Bound", "Pending"]


def test_only_what_kubernetes_rejects_is_rejected(outcome):
    assert set(outcome.rejected) == set(REJECTED)
    for key, field in REJECTED.items():
        assert f"{field}: " in outcome.rejected[key]


@pytest.mark.parametrize("kind", sorted({file["kind"] for file in FILES} - {"Event"}))
def test_no_object_changes_appears_or_disappears(outcome, kind):
    before = {key: obj for key, obj in outcome.before.items() if key[0] == kind}
    assert before
    assert {key: obj for key, obj in outcome.after.items() if key[0] == kind} == before


def test_no_controller_reports_anything_new(outcome):
    def reasons(objects):
        return {key: obj["reason"] for key, obj in objects.items() if key[0] == "Event"}

    assert reasons(outcome.after) == reasons(outcome.before)


@pytest.mark.usefixtures("outcome")
def test_a_user_who_may_only_update_a_secret_does_not_get_its_token(windlass_module_cluster):
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "writer"}}
    rule = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["update"]}
    binding = {"roleRef": {"kind": "Role", "name": "writer"}, "subjects": [{"kind": "User", "name": "writer"}]}
    windlass_module_cluster.apply({**rbac, "kind": "Role", "rules": [rule]}, {**rbac, "kind": "RoleBinding", **binding})
    windlass_module_cluster.advance(1)
    (file,) = (file for file in FILES if key_of(file) == ("Secret", "token"))
    file = {**file, "metadata": {**file["metadata"], "namespace": "default"}}
    writer = windlass_module_cluster._running()._client_of("writer", "system:authenticated")
    assert not windlass_module_cluster.run(lambda _admin: writer.update(SECRETS, file)).get("data")


@pytest.mark.usefixtures("outcome")
def test_a_client_that_has_read_a_volume_can_unbind_it(windlass_module_cluster):
    volume = windlass_module_cluster.get("persistentvolumes", "small")
    del volume["spec"]["claimRef"]
    assert (
        "claimRef" not in windlass_module_cluster.run(lambda client: client.update(PERSISTENTVOLUMES, volume))["spec"]
    )
