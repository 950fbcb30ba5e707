"""Templates that Windlass stored when it served Kubernetes 1.32, which had other nulls and fewer rules."""

import orjson
import pytest

from windlass.apimachinery.decoding.nulls import drop_nulls

SETS, PODS = "/apis/apps/v1/namespaces/default/statefulsets", "/api/v1/namespaces/default/pods"
LABELS = {"app": "db"}


async def store_set(api, **container):
    """Store a StatefulSet whose container has these fields, without validating them. Return it as it was stored."""
    pod = {"containers": [{"name": "db", "image": "db:1"}], "volumes": [{"name": "data", "emptyDir": {}}]}
    spec = {"selector": {"matchLabels": LABELS}, "template": {"metadata": {"labels": LABELS}, "spec": pod}}
    stored = await api.ok("POST", f"{SETS}?dryRun=All", {"metadata": {"name": "db"}, "spec": spec})
    stored["spec"]["template"]["metadata"]["creationTimestamp"] = None
    stored["spec"]["template"]["spec"]["containers"][0] |= container
    await api.store.create("apps/statefulsets/default/db", orjson.dumps(stored))
    return await api.get(f"{SETS}/db")


async def test_a_stored_null_is_no_part_of_the_template(api):
    stored = await store_set(api)
    assert drop_nulls(stored, orjson.dumps(stored))["spec"]["template"]["metadata"] == {"labels": LABELS}
    written = await api.patch(f"{SETS}/db", {"metadata": {"labels": LABELS}})
    assert (written["spec"], written["metadata"]["generation"]) == (stored["spec"], 1)


@pytest.mark.parametrize(
    ("container", "status"),
    [
        ({"securityContext": {"procMount": "Unmasked"}}, 201),
        ({"volumeMounts": [{"name": "data", "mountPath": "/data", "subPath": "../other"}]}, 422),
    ],
    ids=["valid then", "never valid in a pod"],
)
async def test_an_invalid_stateful_set_can_be_scaled_and_gets_the_pods_that_it_got_before(api, container, status):
    stored = await store_set(api, **container)
    assert (await api.patch(f"{SETS}/db", {"spec": {"replicas": 2}}))["spec"]["replicas"] == 2
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": stored["metadata"]["uid"]}
    metadata = {"name": "db-0", "ownerReferences": [{**owner, "controller": True}]}
    answer = await api.call("POST", PODS, {"metadata": metadata, "spec": stored["spec"]["template"]["spec"]})
    assert answer.status == status, answer
