"""Objects that were stored under more lenient rules stay usable."""

import copy
import json

import pytest

MERGE = {"content-type": "application/merge-patch+json"}
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
WEB = f"{DEPLOYMENTS}/web"
BAD_ENV = {"name": "A", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "spec.nothing"}}}


async def overwrite(api, key, change):
    """Change an object in the store, without validation."""
    stored = await api.store.get(key)
    obj = json.loads(stored.value)
    change(obj)
    await api.store.update(key, json.dumps(obj).encode(), revision=stored.revision)
    await api.cache.read_barrier(30)


def container(deployment):
    return deployment["spec"]["template"]["spec"]["containers"][0]


def rejected(answer):
    assert answer.status == 422, answer
    return [cause["field"] for cause in answer.json["details"]["causes"]]


@pytest.fixture
async def stored(api, make):
    """A Deployment with errors that the schema finds, and one that the strategy finds."""

    def spoil(obj):
        container(obj).update(env=[BAD_ENV], terminationMessagePolicy="Mail")
        obj["metadata"].update(labels={"not a key": "x"}, finalizers=["example.org/hold"])

    await api.ok("POST", DEPLOYMENTS, make.deployment())
    await overwrite(api, "apps/deployments/default/web", spoil)
    return await api.get(WEB)


async def test_an_invalid_object_can_be_updated_scaled_and_deleted(api, stored):
    await api.ok("PUT", WEB, stored)
    await api.patch(WEB, {"metadata": {"labels": {"new": "yes"}}})
    await api.patch(f"{WEB}/status", {"status": {"replicas": 1}})
    await api.patch(f"{WEB}/scale", {"spec": {"replicas": 5}})
    config = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"paused": True}}
    await api.ok("PATCH", f"{WEB}?fieldManager=test", config, headers={"content-type": "application/apply-patch+yaml"})
    found = await api.ok("DELETE", WEB)
    assert (found["spec"]["replicas"], found["spec"]["paused"], found["status"]["replicas"]) == (5, True, 1)
    await api.patch(WEB, {"metadata": {"finalizers": None}})
    assert (await api.call("GET", WEB)).status == 404


async def test_an_invalid_item_may_move_in_its_list(api, stored):
    container(stored)["env"].insert(0, {"name": "FIRST"})
    assert container(await api.ok("PUT", WEB, stored))["env"] == [{"name": "FIRST"}, BAD_ENV]


async def test_new_errors_are_rejected_and_old_ones_are_not_listed(api, stored):
    answer = await api.call("PATCH", WEB, {"metadata": {"labels": {"no key either": "x"}}}, headers=MERGE)
    assert rejected(answer) == ["metadata.labels"]
    container(stored)["env"][0]["valueFrom"]["fieldRef"]["fieldPath"] = "spec.other"
    [field] = rejected(await api.call("PUT", WEB, stored))
    assert field.endswith("env[0].valueFrom.fieldRef.fieldPath")


async def test_old_errors_do_not_hide_a_new_one(api, stored):
    many = {f"bad key {n}": "x" for n in range(150)}
    await overwrite(api, "apps/deployments/default/web", lambda obj: obj["metadata"]["labels"].update(many))
    assert rejected(await api.call("PATCH", WEB, {"spec": {"replicas": -1}}, headers=MERGE)) == ["spec.replicas"]


async def test_a_value_that_is_too_long_may_not_change(api, make):
    await api.ok("POST", DEPLOYMENTS, make.deployment())
    large = {"a": "x" * 300_000}
    await overwrite(api, "apps/deployments/default/web", lambda obj: obj["metadata"].update(annotations=large))
    await api.patch(WEB, {"spec": {"replicas": 2}})
    answer = await api.call("PATCH", WEB, {"metadata": {"annotations": {"b": "x"}}}, headers=MERGE)
    assert rejected(answer) == ["metadata.annotations"]


async def test_only_an_invalid_controller_can_create_objects_with_its_errors(api, stored):
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "controller": True}
    pod = {"metadata": {"name": "web-1"}, "spec": copy.deepcopy(stored["spec"]["template"]["spec"])}
    pods = "/api/v1/namespaces/default/pods"
    pod["metadata"]["ownerReferences"] = [{**owner, "uid": "another"}]
    assert rejected(await api.call("POST", pods, pod))
    pod["metadata"]["ownerReferences"] = [{**owner, "uid": stored["metadata"]["uid"]}]
    await api.ok("POST", pods, pod)
    pod["spec"]["hostname"] = "not a name"
    assert rejected(await api.call("POST", pods, pod)) == ["spec.hostname"]


async def test_errors_in_the_part_that_an_endpoint_ignores_do_not_count(api, make):
    status = {"status": {"conditions": [{"type": "Available", "status": None}], "replicas": -1}}
    await api.ok("POST", DEPLOYMENTS, make.deployment() | status)
    await api.ok("PUT", WEB, make.deployment() | status)
    found = await api.ok("PUT", f"{WEB}/status", make.deployment(replicas=-1) | {"status": {"replicas": 1}})
    assert (found["spec"]["replicas"], found["status"]["replicas"]) == (3, 1)
