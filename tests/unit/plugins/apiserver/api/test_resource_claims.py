"""What the comparison with kube-apiserver does not cover of resource.k8s.io: labelled namespaces, tables and selectors."""

import pytest

DEVICES = "/apis/resource.k8s.io/v1"
SPEC = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpus", "adminAccess": True}}]}}
TABLE = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}


@pytest.mark.parametrize(("plural", "spec"), [("resourceclaims", SPEC), ("resourceclaimtemplates", {"spec": SPEC})])
async def test_admin_access_needs_a_labelled_namespace(api, plural, spec):
    path, label = f"{DEVICES}/namespaces/default/{plural}", "resource.kubernetes.io/admin-access"
    refused = await api.call("POST", path, {"metadata": {"name": "a"}, "spec": spec})
    assert (refused.status, label in refused.json["message"]) == (422, True)
    await api.patch("/api/v1/namespaces/default", {"metadata": {"labels": {label: "true"}}})
    await api.get("/api/v1/namespaces/default")
    await api.ok("POST", path, {"metadata": {"name": "a"}, "spec": spec})
    await api.patch("/api/v1/namespaces/default", {"metadata": {"labels": None}})
    await api.patch(f"{path}/a", {"metadata": {"labels": {"still": "editable"}}})


async def test_the_state_of_a_claim(api):
    async def state():
        return (await api.get(path, headers=TABLE))["rows"][0]["cells"][1]

    path = f"{DEVICES}/namespaces/default/resourceclaims"
    await api.ok("POST", path, {"metadata": {"name": "a", "finalizers": ["example.org/a"]}, "spec": {}})
    assert await state() == "pending"
    user = {"resource": "pods", "name": "web", "uid": "1"}
    await api.patch(f"{path}/a/status", {"status": {"allocation": {}, "reservedFor": [user]}})
    await api.ok("DELETE", f"{path}/a")
    assert await state() == "deleted,allocated,reserved"
    claim = await api.get(f"{path}/a")
    claim["status"]["reservedFor"].append({**user, "uid": "2"})
    assert (await api.call("PUT", f"{path}/a/status", claim)).status == 422


async def test_slices_are_selected_by_node_and_driver(api):
    for name, nodes in (("one", {"nodeName": "n1"}), ("all", {"allNodes": True})):
        spec = {"driver": f"{name}.example.org", "pool": {"name": name, "resourceSliceCount": 1}, **nodes}
        await api.ok("POST", f"{DEVICES}/resourceslices", {"metadata": {"name": name}, "spec": spec})
    for selector, cells in (
        ("spec.nodeName=n1", ["one", "n1", "one.example.org", "one"]),
        ("spec.nodeName=,spec.driver=all.example.org", ["all", "", "all.example.org", "all"]),
    ):
        table = await api.get(f"{DEVICES}/resourceslices?fieldSelector={selector}", headers=TABLE)
        assert [row["cells"][:4] for row in table["rows"]] == [cells]


@pytest.mark.parametrize(
    "patch_type", ["strategic-merge-patch+json", "merge-patch+json", "apply-patch+yaml", "json-patch+json"]
)
async def test_every_kind_of_patch_stores_an_empty_allocation(api, patch_type):
    path = f"{DEVICES}/namespaces/default/resourceclaims"
    created = await api.ok("POST", path, {"metadata": {"name": "a"}, "spec": {}})
    patch = {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": {"name": "a", "uid": created["metadata"]["uid"]},
        "status": {"allocation": {}},
    }
    if patch_type == "json-patch+json":
        patch = [{"op": "add", "path": "/status/allocation", "value": {}}]
    headers = {"content-type": f"application/{patch_type}"}
    await api.ok("PATCH", f"{path}/a/status?fieldManager=test&fieldValidation=Strict", patch, headers=headers)
    assert (await api.get(f"{path}/a/status"))["status"] == {"allocation": {"devices": {}}}


async def test_a_slice_with_defaults_can_be_written_back_unchanged(api):
    device = {
        "name": "a",
        "allowMultipleAllocations": True,
        "capacity": {"memory": {"value": "1", "requestPolicy": {}}},
        "taints": [{"key": "hot", "effect": "None"}],
    }
    spec = {"driver": "d", "pool": {"name": "p", "resourceSliceCount": 1}, "allNodes": True, "devices": [device]}
    created = await api.ok("POST", f"{DEVICES}/resourceslices", {"metadata": {"name": "s"}, "spec": spec})
    assert created["spec"]["devices"][0]["taints"][0]["timeAdded"]
    assert await api.ok("PUT", f"{DEVICES}/resourceslices/s", created) == created
