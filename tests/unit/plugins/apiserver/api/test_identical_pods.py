"""Pods from one template share cached results, but each is admitted and validated on its own."""

import pytest

NAMESPACE = "/api/v1/namespaces/default"
PODS = f"{NAMESPACE}/pods"
ON_PODS = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}


async def declare(api, where, body):
    """Create an object, and read it: what a read has shown is obeyed."""
    await api.ok("POST", where, body)
    await api.get(f"{where}/{body['metadata']['name']}")


def nameless(pod):
    return {
        **pod,
        "metadata": {
            key: value for key, value in pod["metadata"].items() if key not in ("name", "uid", "resourceVersion")
        },
    }


async def test_identical_pods_differ_only_in_identity(api, make):
    first, second = [await api.call("POST", PODS, make.pod(name, unheardOf=True)) for name in ("first", "second")]
    assert nameless(first.json) == nameless(second.json)
    assert first.warnings == second.warnings != []
    assert first.json["metadata"]["uid"] != second.json["metadata"]["uid"]
    assert await api.get(f"{PODS}/second") == second.json


async def test_generated_names_are_unique_and_explicit_names_are_kept(api, make):
    generated = {**make.pod(), "metadata": {"generateName": "web-"}}
    names = {(await api.ok("POST", PODS, generated))["metadata"]["name"] for _ in range(3)}
    assert len(names) == 3
    chosen = {**make.pod(), "metadata": {"name": "mine", "generateName": "web-"}}
    assert [(await api.call("POST", PODS, chosen)).status for _ in range(2)] == [201, 409]


@pytest.mark.parametrize(
    ("name", "status"), [("No_Name", 422), ("", 422), (None, 422), (7, 400), (["a"], 400), ("first", 409)]
)
async def test_each_name_is_checked(api, make, name, status):
    await api.ok("POST", PODS, make.pod("first"))
    assert (await api.call("POST", PODS, make.pod(name))).status == status


async def test_request_options_apply_to_identical_bodies(api, make):
    await declare(api, "/api/v1/namespaces", {"metadata": {"name": "other"}})
    await api.ok("POST", PODS, make.pod("first", unheardOf=True))
    pod = make.pod("second", unheardOf=True)
    assert (await api.call("POST", f"{PODS}?fieldValidation=Strict", pod)).status == 400
    assert (await api.ok("POST", "/api/v1/namespaces/other/pods", pod))["metadata"]["namespace"] == "other"
    assert (await api.ok("POST", f"{PODS}?fieldManager=me", pod))["metadata"]["managedFields"][0]["manager"] == "me"


@pytest.mark.parametrize(
    ("where", "ground", "shows"),
    [
        (
            f"{NAMESPACE}/limitranges",
            {"spec": {"limits": [{"type": "Container", "default": {"cpu": "2"}}]}},
            lambda spec: "limits" in spec["containers"][0].get("resources", {}),
        ),
        (
            "/apis/scheduling.k8s.io/v1/priorityclasses",
            {"value": 5, "globalDefault": True},
            lambda spec: spec["priority"] == 5,
        ),
        (f"{NAMESPACE}/serviceaccounts", {"automountServiceAccountToken": False}, lambda spec: "volumes" not in spec),
    ],
    ids=["limit range", "priority class", "service account"],
)
async def test_admission_sees_changed_configuration(api, make, where, ground, shows):
    assert not shows((await api.ok("POST", PODS, make.pod("before")))["spec"])
    await declare(api, where, {"metadata": {"name": "default"}, **ground})
    assert shows((await api.ok("POST", PODS, make.pod("meanwhile")))["spec"])
    await api.ok("DELETE", f"{where}/default")
    await api.get(where)
    assert not shows((await api.ok("POST", PODS, make.pod("after")))["spec"])


@pytest.mark.parametrize("kind", ["Mutating", "Validating"])
async def test_webhooks_are_called_for_each_pod(api, make, webhook, kind):
    await api.ok("POST", PODS, make.pod("first"))
    webhook.answers["/x"] = lambda asked: webhook.refuse() if asked["name"] == "c" else {"allowed": True}
    await webhook.declare(api, kind, rules=[ON_PODS])
    assert [(await api.call("POST", PODS, make.pod(name))).status for name in "abc"] == [201, 201, 403]


async def test_a_quota_counts_each_pod(api, make):
    await declare(api, f"{NAMESPACE}/resourcequotas", {"metadata": {"name": "two"}, "spec": {"hard": {"pods": "2"}}})
    await api.patch(
        f"{NAMESPACE}/resourcequotas/two/status", {"status": {"hard": {"pods": "2"}, "used": {"pods": "0"}}}
    )
    assert [(await api.call("POST", PODS, make.pod(name))).status for name in "abc"] == [201, 201, 403]
