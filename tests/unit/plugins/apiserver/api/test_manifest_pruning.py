"""Pruning through the manifests endpoint: what is deleted, and above all what is not."""

import json

import pytest

from tests.unit.plugins.apiserver.api.test_manifests import CRD, NAMESPACE, RBAC, config_map, send, widget
from windlass_api.manifests.applyset import ID, KINDS, MARK, NAMESPACES, PART_OF, TOOLING, ApplySet

MAPS = "/api/v1/namespaces/default/configmaps"
PARENT = f"{MAPS}/windlass-applyset-app"
APP = "applySet=app&named=false"
PRUNE = f"{APP}&prune=true"
CLAIM_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
ANCHOR = config_map("anchor")


def manifest(api_version, kind, name, metadata=None, **fields):
    return (
        json.dumps({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields})
        + "\n"
    )


def workload(kind, name, secret="", metadata=None, **spec):
    container = {"name": "main", "image": "app", "envFrom": [{"secretRef": {"name": secret}}] if secret else []}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return manifest("apps/v1", kind, name, metadata, spec=spec)


def owned_by(obj):
    reference = {key: obj[key] for key in ("apiVersion", "kind")} | {
        key: obj["metadata"][key] for key in ("name", "uid")
    }
    return {"ownerReferences": [reference]}


async def submit(api, *documents, query=PRUNE, **options):
    """Return the actions on the objects that are in no file."""
    answer = await send(api, *documents, query=query, **options)
    assert answer.status == 200, answer.json
    return {result["name"]: result["action"] for result in answer.json["results"] if "document" not in result}


async def exists(api, name):
    return (await api.call("GET", f"{MAPS}/{name}")).status == 200


async def test_removed_objects_are_pruned_even_if_earlier_applies_did_not_prune(api):
    await submit(api, ANCHOR, NAMESPACE, config_map("far", "shop"), workload("Deployment", "web"), query=APP)
    assert not await exists(api, "windlass-applyset-app")
    expected = {"far": "pruned", "web": "pruned"}
    assert await submit(api, ANCHOR, NAMESPACE, query=f"{PRUNE}&dryRun=All") == expected
    assert not await exists(api, "windlass-applyset-app")
    assert await submit(api, ANCHOR, NAMESPACE) == expected
    assert await submit(api, ANCHOR, NAMESPACE) == {}


async def test_the_parent_and_the_members_follow_the_specification(api):
    await submit(api, NAMESPACE, config_map("far", "shop"), workload("Deployment", "web"))
    parent = (await api.get(PARENT))["metadata"]
    assert parent["annotations"][KINDS] == "ConfigMap,Deployment.apps,Namespace"
    assert parent["annotations"][NAMESPACES] == "shop"
    assert parent["annotations"][TOOLING].startswith("windlass/v")
    assert (await api.get("/api/v1/namespaces/shop"))["metadata"]["labels"][PART_OF] == parent["labels"][ID]


async def test_nothing_is_pruned_after_a_failure(api):
    await submit(api, ANCHOR, config_map("old"))
    answer = await send(api, ANCHOR, config_map("bad", value="1"), query=PRUNE)
    assert [result["action"] for result in answer.json["results"]] == ["unchanged", "failed"]
    assert (await send(api, "# empty", query=PRUNE)).status == 400
    assert await exists(api, "old")


@pytest.mark.parametrize("others", ["applySet=other", "applySet=other&prune=true", ""])
async def test_an_object_that_moved_to_other_files_is_kept(api, others):
    await submit(api, ANCHOR, config_map("moved"))
    answer = await send(api, config_map("moved"), query=others)
    assert answer.json["results"][0]["action"] == "unchanged"
    assert await submit(api, config_map("theirs"), query="applySet=other&prune=true") == {}
    assert await submit(api, ANCHOR) == {"moved": "kept"}
    await submit(api, ANCHOR, config_map("moved"), query=APP)
    assert await submit(api, ANCHOR) == {"moved": "pruned"}


async def test_only_a_confirmation_moves_an_object_between_files(api):
    await submit(api, config_map("nobodys"), query="")
    await submit(api, config_map("theirs"), query="applySet=other")
    everything = (ANCHOR, config_map("nobodys"), config_map("theirs"))
    answer = await send(api, *everything, query=f"{PRUNE}&force=true")
    assert [result["name"] for result in answer.json["results"] if "warnings" in result] == ["nobodys", "theirs"]
    assert await submit(api, ANCHOR) == {}
    await submit(api, *everything, query=f"{APP}&takeOver=true")
    assert await submit(api, ANCHOR) == {"theirs": "pruned"}
    assert (await api.get(f"{MAPS}/nobodys"))["data"] == {"key": "a"}


async def test_copies_of_a_members_labels_are_not_pruned(api):
    await submit(api, ANCHOR)
    labels = {"labels": (await api.get(f"{MAPS}/anchor"))["metadata"]["labels"]}
    await api.ok("POST", "/api/v1/namespaces/default/endpoints", {"metadata": {"name": "anchor", **labels}})
    await submit(api, manifest("v1", "ConfigMap", "exported", labels), query="")
    assert MARK not in (await api.get(f"{MAPS}/exported"))["metadata"]["labels"]
    assert await submit(api, ANCHOR) == {}


async def test_data_is_deleted_only_on_request(api):
    policy = {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}
    templates = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": CLAIM_SPEC}]}
    data = (
        NAMESPACE,
        CRD,
        manifest("v1", "PersistentVolumeClaim", "claim", spec=CLAIM_SPEC),
        workload("StatefulSet", "deleting", **templates, **policy),
        config_map("database"),
    )
    await submit(api, ANCHOR, workload("StatefulSet", "retaining", **templates), *data, query=APP)
    middle = await api.ok("POST", MAPS, {"metadata": {"name": "middle", **owned_by(await api.get(f"{MAPS}/database"))}})
    claim = {"metadata": {"name": "owned", **owned_by(middle)}, "spec": CLAIM_SPEC}
    await api.ok("POST", "/api/v1/namespaces/default/persistentvolumeclaims", claim)
    names = ["shop", "widgets.example.org", "claim", "deleting", "database"]
    assert await submit(api, ANCHOR) == {"retaining": "pruned", **dict.fromkeys(names, "kept")}
    assert await submit(api, ANCHOR, query=f"{PRUNE}&deleteData=true") == dict.fromkeys(names, "pruned")


async def test_the_namespace_and_the_crd_of_an_applied_object_are_kept(api):
    await submit(api, NAMESPACE, CRD, widget())
    kept = await submit(api, widget(), query=f"{PRUNE}&deleteData=true")
    assert kept == {"shop": "kept", "widgets.example.org": "kept"}


async def test_an_immutable_secret_stays_while_a_revision_needs_it(api):
    secrets = [manifest("v1", "Secret", name, immutable=True) for name in ("running", "history", "removed", "unused")]
    await submit(api, ANCHOR, *secrets, workload("Deployment", "removed"))
    removed = owned_by(await api.get("/apis/apps/v1/namespaces/default/deployments/removed"))
    pod_spec = json.loads(workload("ReplicaSet", "any", "running"))["spec"]["template"]["spec"]
    users = (
        workload("ReplicaSet", "old", "history", replicas=0),
        workload("ReplicaSet", "of-removed", "removed", removed),
        manifest("v1", "Pod", "running", spec=pod_spec),
    )
    await submit(api, *users, query="")
    answer = await send(api, ANCHOR, query=PRUNE)
    assert {(result["kind"], result["name"]): result["action"] for result in answer.json["results"][1:]} == {
        ("Deployment", "removed"): "pruned",
        ("Secret", "removed"): "pruned",
        ("Secret", "unused"): "pruned",
        ("Secret", "running"): "kept",
    }


async def test_a_job_still_inherits_the_labels_of_its_pods(api):
    template = json.loads(workload("Job", "once"))["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    job = manifest("batch/v1", "Job", "once", spec={"template": template})
    for action in ("created", "unchanged"):
        assert (await send(api, job, query=APP)).json["results"][0]["action"] == action
        labels = (await api.get("/apis/batch/v1/namespaces/default/jobs/once"))["metadata"]["labels"]
        assert {"app", PART_OF, MARK} <= labels.keys()


async def test_the_selector_limits_pruning(api):
    await submit(api, ANCHOR, config_map("old"), manifest("v1", "ConfigMap", "spared", {"labels": {"tier": "debug"}}))
    assert await submit(api, ANCHOR, query=f"{PRUNE}&pruneSelector=tier!%3Ddebug") == {"old": "pruned"}


async def test_a_set_is_deleted_with_its_parent(api):
    await submit(api, ANCHOR, NAMESPACE)
    assert await submit(api, method="DELETE") == {"anchor": "deleted", "shop": "kept"}
    assert not await exists(api, "windlass-applyset-app")


@pytest.mark.parametrize("annotations", [{}, {TOOLING: "kubectl/v1.34.3"}])
async def test_another_tools_parent_is_left_alone(api, annotations):
    metadata = {
        "name": "windlass-applyset-app",
        "labels": {ID: ApplySet("app", "default").id},
        "annotations": annotations,
    }
    await api.ok("POST", MAPS, {"metadata": metadata})
    assert (await send(api, ANCHOR, query=PRUNE)).status == 409
    assert not await exists(api, "anchor")
    await submit(api, ANCHOR, query=APP, method="DELETE")
    assert await exists(api, "windlass-applyset-app")


async def test_pruning_has_only_the_callers_rights(api):
    role = f"/apis/{RBAC}/v1/namespaces/default/roles/eve"
    eve = {"user": "eve", "groups": ()}

    async def allow(*verbs):
        rules = [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "create", "patch", *verbs]}]
        rules.append({"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]})
        await submit(api, manifest(f"{RBAC}/v1", "Role", "eve", rules=rules), query="")
        await api.get(role)

    subjects = [{"apiGroup": RBAC, "kind": "User", "name": "eve"}]
    await allow()
    binding = manifest(f"{RBAC}/v1", "RoleBinding", "eve", roleRef=subjects[0] | {"kind": "Role"}, subjects=subjects)
    await submit(api, binding, query="")
    await submit(api, ANCHOR, config_map("old"), query=APP, **eve)
    assert "cannot list" in (await send(api, ANCHOR, query=PRUNE, **eve)).json["message"]
    await allow("list")
    assert "cannot delete" in (await send(api, ANCHOR, query=PRUNE, **eve)).json["message"]
    await allow("list", "delete")
    namespace = manifest("v1", "Namespace", "default")
    assert await submit(api, namespace, ANCHOR, **eve) == {"old": "pruned"}
    assert (await send(api, manifest("v1", "Namespace", "default", {"labels": {"a": "b"}}), **eve)).status == 403


@pytest.mark.parametrize(
    ("query", "message"),
    [
        ("prune=true", "prune needs applySet"),
        ("applySet=a/b", "lowercase letters"),
        (f"{APP}&deleteData=true", "without prune"),
        (f"{PRUNE}&pruneSelector=!!", "pruneSelector"),
        (f"{APP}&origin=[1]", "origin: expected a JSON object"),
        (f"{APP}&origin=x", "origin: expected a JSON object"),
        ("option=profile=debug", "no options"),
        ("option=profile", "NAME=VALUE"),
    ],
)
async def test_invalid_parameters_change_nothing(api, query, message):
    answer = await send(api, ANCHOR, query=query)
    assert (answer.status, message in answer.json["message"]) == (400, True)
    assert not await exists(api, "anchor")
