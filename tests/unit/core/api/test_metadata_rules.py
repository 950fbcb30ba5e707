"""What creates, updates and patches may do with `metadata`, and with which status codes they fail."""

import pytest

CMS = "/api/v1/namespaces/default/configmaps"
PODS = "/api/v1/namespaces/default/pods"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
MERGE = {"content-type": "application/merge-patch+json"}


async def test_only_some_kinds_can_be_updated_without_a_resource_version(api, make):
    await api.ok("POST", CMS, make.config_map())
    await api.ok("PUT", f"{CMS}/one", make.config_map(resourceVersion="0"))
    lease = {"metadata": {"name": "one"}}
    made = await api.ok("PUT", f"{LEASES}/one", lease)
    rejected = await api.call("PUT", f"{LEASES}/one", lease)
    assert (rejected.status, rejected.json["details"]["causes"][0]["field"]) == (422, "metadata.resourceVersion")
    assert await api.ok("PUT", f"{LEASES}/one", made) == made


@pytest.mark.parametrize("plural", ["endpoints", "limitranges"])
async def test_an_update_creates_unless_it_names_a_deleted_object(api, plural):
    where = f"/api/v1/namespaces/default/{plural}/one"
    assert (await api.call("PUT", where, {"metadata": {"name": "one", "uid": "gone"}})).status == 409
    assert (await api.call("PUT", where, {"metadata": {"name": "one", "resourceVersion": "5"}})).status == 201


async def test_patches_of_identity_and_deletion_fields_are_rejected(api, make):
    made = await api.ok("POST", CMS, make.config_map())
    for metadata, status in (
        ({"uid": "other"}, 422),
        ({"uid": "other", "resourceVersion": "1"}, 409),
        ({"name": None}, 400),
        ({"generateName": "No_"}, 422),
        ({"labels": {"a": 1}}, 422),
        ({"deletionTimestamp": "2001-01-01T00:00:00Z"}, 422),
        ({"deletionGracePeriodSeconds": 3}, 422),
    ):
        assert (await api.call("PATCH", f"{CMS}/one", {"metadata": metadata}, headers=MERGE)).status == status, metadata
    assert await api.patch(f"{CMS}/one", {"kind": "Secret"}, "strategic-merge-patch") == made


async def test_generate_name_must_be_a_valid_name_apart_from_a_final_dash(api):
    for prefix, status in (("a-", 201), ("a", 201), ("a.", 422), ("-", 422)):
        assert (await api.call("POST", CMS, {"metadata": {"generateName": prefix}})).status == status, prefix


async def test_the_namespace_of_a_cluster_scoped_object_is_dropped(api):
    made = await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1", "namespace": "default"}})
    assert "namespace" not in made["metadata"]


async def test_status_writes_the_labels_of_a_pod_but_not_of_a_deployment(api, make):
    deployments, label = "/apis/apps/v1/namespaces/default/deployments", {"metadata": {"labels": {"new": "yes"}}}
    await api.ok("POST", deployments, make.deployment())
    assert "labels" not in (await api.patch(f"{deployments}/web/status", label))["metadata"]
    await api.ok("POST", PODS, make.pod(nodeName="n1"))
    node = {"user": "system:node:n1", "groups": ("system:nodes",)}
    rejected = await api.call("PATCH", f"{PODS}/web/status", label, headers=MERGE, **node)
    assert (rejected.status, "may not change its labels" in rejected.json["message"]) == (403, True)
    assert (await api.patch(f"{PODS}/web/status", label))["metadata"]["labels"]["new"] == "yes"


async def test_a_scale_of_another_object_is_rejected(api, make):
    deployments = "/apis/apps/v1/namespaces/default/deployments"
    await api.ok("POST", deployments, make.deployment())
    assert (await api.call("PUT", f"{deployments}/web/scale", {"metadata": {"name": "other"}})).status == 400


async def test_an_exported_object_passes_a_dry_run_but_cannot_be_created(api, make):
    exported = make.config_map(resourceVersion="12", generation=3)
    assert (await api.ok("POST", f"{CMS}?dryRun=All", exported))["metadata"]["generation"] == 3
    assert (await api.call("POST", CMS, exported)).status == 400
    assert (await api.call("POST", CMS, make.config_map(generation=-1))).status == 422


async def test_pretty_indents_the_response(api, make):
    made = await api.ok("POST", CMS, make.config_map())
    answer = await api.call("GET", f"{CMS}/one?pretty=true")
    assert (answer.json, answer.body[:5]) == (made, b'{\n  "')
