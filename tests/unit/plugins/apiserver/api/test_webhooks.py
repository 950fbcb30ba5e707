"""Admission webhooks, asked over real HTTPS by an API server in this process."""

import asyncio

import pytest

from windlass_api.webhooks.caller import webhook_url
from windlass_api.webhooks.review import WebhookError
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH

ROOT = "/apis/admissionregistration.k8s.io/v1"
MUTATING, VALIDATING = f"{ROOT}/mutatingwebhookconfigurations", f"{ROOT}/validatingwebhookconfigurations"
CONFIGS = "/api/v1/namespaces/default/configmaps"
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["configmaps"]}


async def test_both_kinds_are_served(api, webhook):
    """C004, C007, C008, C014: conditions come back as they went in; configurations go by their labels."""
    group = await api.get("/apis/admissionregistration.k8s.io")
    assert group["preferredVersion"]["version"] == "v1"
    listed = [one["name"] for one in (await api.get(ROOT))["resources"]]
    assert {"mutatingwebhookconfigurations", "validatingwebhookconfigurations"} <= set(listed)
    for kind, collection in (("Mutating", MUTATING), ("Validating", VALIDATING)):
        conditions = [{"name": "expression-1", "expression": "object.metadata.namespace == 'production'"}]
        made = await webhook.declare(api, kind, matchConditions=conditions)
        assert made["webhooks"][0]["matchConditions"] == conditions
        assert (made["webhooks"][0]["timeoutSeconds"], made["webhooks"][0]["failurePolicy"]) == (10, "Fail")
        made["webhooks"][0]["matchConditions"] = more = [*conditions, {"name": "expression-2", "expression": "true"}]
        await api.ok("PUT", f"{collection}/hook", made)
        assert (await api.get(f"{collection}/hook"))["webhooks"][0]["matchConditions"] == more
        assert len((await api.get(f"{collection}?labelSelector=set=one"))["items"]) == 1
        await api.ok("DELETE", f"{collection}?labelSelector=set=one")
        assert (await api.get(collection))["items"] == []


@pytest.mark.parametrize(("kind", "collection"), [("Mutating", MUTATING), ("Validating", VALIDATING)])
async def test_a_bad_condition_is_rejected(api, webhook, kind, collection):
    """C022, C023"""
    bad = webhook.configuration(kind, matchConditions=[{"name": "bad", "expression": "... [] bad expression"}])
    answer = await api.call("POST", collection, bad)
    assert answer.status == 422
    assert "compilation failed" in answer.json["message"]


async def test_a_webhook_denies(api, webhook, make):
    """C004, C011: creates, updates and patches; not in a namespace that is left out."""
    webhook.answers["/x"] = lambda asked: (
        webhook.refuse("bad data") if asked["object"]["data"]["key"] == "bad" else {"allowed": True}
    )
    left_out = {"matchExpressions": [{"key": "skip", "operator": "DoesNotExist"}]}
    await webhook.declare(api, "Validating", namespaceSelector=left_out)
    bad = {**make.config_map("bad"), "data": {"key": "bad"}}
    answer = await api.call("POST", CONFIGS, bad)
    assert (answer.status, answer.json["message"]) == (
        403, 'admission webhook "hook.example.org" denied the request: bad data'
    )  # fmt: skip
    good = await api.ok("POST", CONFIGS, make.config_map("good"))
    assert (await api.call("PUT", f"{CONFIGS}/good", {**good, "data": {"key": "bad"}})).status == 403
    patch = {"content-type": "application/merge-patch+json"}
    assert (await api.call("PATCH", f"{CONFIGS}/good", {"data": {"key": "bad"}}, headers=patch)).status == 403
    await api.ok(
        "POST", "/api/v1/namespaces", {"kind": "Namespace", "metadata": {"name": "free", "labels": {"skip": "1"}}}
    )
    assert (await api.call("POST", "/api/v1/namespaces/free/configmaps", bad)).status == 201
    asked = webhook.asked[0][1]
    assert (asked["operation"], asked["userInfo"]["username"], asked["oldObject"]) == ("CREATE", "admin", None)
    await api.ok("DELETE", f"{VALIDATING}/hook")
    await api.get(VALIDATING)
    assert (await api.call("POST", CONFIGS, bad)).status == 201


async def test_webhooks_change_objects(api, webhook, make):
    """C005, C019: one after the other, the first again if it wants; not what a condition leaves out."""
    webhook.answers["/a"] = lambda asked: webhook.change(
        {"op": "add", "path": "/data/a", "value": str(len(asked["object"]["data"]))}
    )
    webhook.answers["/b"] = webhook.change(
        {"op": "add", "path": "/data/b", "value": "b"}, {"op": "replace", "path": "/metadata/name", "value": "x"}
    )
    conditions = [{"name": "skip", "expression": "object.metadata.name != 'skip-me'"}]
    await webhook.declare(api, "Mutating", "/a", "a", reinvocationPolicy="IfNeeded", matchConditions=conditions)
    await webhook.declare(api, "Mutating", "/b", "b", matchConditions=conditions)
    made = await api.ok("POST", CONFIGS, make.config_map())
    assert (made["data"], made["metadata"]["name"]) == ({"key": "value", "a": "3", "b": "b"}, "one")
    assert [path for path, _ in webhook.asked] == ["/a", "/b", "/a"]
    assert (await api.ok("POST", CONFIGS, make.config_map("skip-me")))["data"] == {"key": "value"}
    for name in "ab":
        rules = [{**RULE, "operations": ["UPDATE"]}]
        one = await api.get(f"{MUTATING}/{name}")
        await api.ok("PUT", f"{MUTATING}/{name}", {**one, "webhooks": [{**one["webhooks"][0], "rules": rules}]})
    await api.get(MUTATING)
    assert (await api.ok("POST", CONFIGS, make.config_map("two")))["data"] == {"key": "value"}


async def test_a_webhook_sees_and_patches_nulls(api, webhook):
    webhook.answers["/a"] = webhook.change(
        {"op": "remove", "path": "/lastTimestamp"}, {"op": "add", "path": "/reason", "value": "Seen"}
    )
    await webhook.declare(api, "Mutating", "/a", "a", rules=[{**RULE, "resources": ["events"]}])
    event = {"metadata": {"name": "web"}, "involvedObject": {"namespace": "default"}}
    made = await api.ok("POST", "/api/v1/namespaces/default/events", event)
    assert webhook.asked[0][1]["object"]["lastTimestamp"] is None
    assert (made["lastTimestamp"], made["reason"]) == (None, "Seen")


async def test_what_a_webhook_adds_is_defaulted(api, webhook, make):
    """C020"""
    added = {"op": "add", "path": "/spec/initContainers", "value": [{"name": "added", "image": "x"}]}
    webhook.answers["/x"] = webhook.change(added)
    rules = [{**RULE, "resources": ["pods"], "operations": ["CREATE"]}]
    await webhook.declare(api, "Mutating", rules=rules)
    made = await api.ok("POST", "/api/v1/namespaces/default/pods", make.pod())
    (container,) = made["spec"]["initContainers"]
    assert container["terminationMessagePolicy"] == "File"
    assert [mount["mountPath"] for mount in container["volumeMounts"]] == [TOKEN_MOUNT_PATH]
    assert len(made["spec"]["volumes"]) == 1


async def test_a_status_is_all_that_a_webhook_changes_there(api, webhook, make):
    deployments = "/apis/apps/v1/namespaces/default/deployments"
    operations = (
        {"op": "replace", "path": "/spec/replicas", "value": 9},
        {"op": "add", "path": "/status/replicas", "value": 5},
    )
    webhook.answers["/x"] = webhook.change(*operations)
    rules = [{**RULE, "apiGroups": ["apps"], "resources": ["deployments/status"], "operations": ["UPDATE"]}]
    await webhook.declare(api, "Mutating", rules=rules)
    made = await api.ok("POST", deployments, make.deployment(replicas=3))
    told = await api.ok("PUT", f"{deployments}/web/status", {**made, "status": {"observedGeneration": 1}})
    assert (told["spec"]["replicas"], told["status"]["replicas"], told["metadata"]["generation"]) == (3, 5, 1)


async def test_a_webhook_is_reinvoked_only_while_its_conditions_match(api, webhook, make):
    """So that whoever adds something, and marks what has it, does not add it twice."""
    webhook.answers["/a"] = webhook.change({"op": "add", "path": "/data/marked", "value": "yes"})
    webhook.answers["/b"] = webhook.change({"op": "add", "path": "/data/b", "value": "b"})
    unmarked = [{"name": "unmarked", "expression": "!('marked' in object.data)"}]
    await webhook.declare(api, "Mutating", "/a", "a", reinvocationPolicy="IfNeeded", matchConditions=unmarked)
    await webhook.declare(api, "Mutating", "/b", "b")
    await api.ok("POST", CONFIGS, make.config_map())
    assert [path for path, _ in webhook.asked] == ["/a", "/b"]


async def forever(_asked):
    await asyncio.Event().wait()


BROKEN = {
    "hangs": (forever, "context deadline exceeded"),
    "is long": (b"x" * (4 << 20), "the response is longer than"),
    "is no JSON": (b"{", "the response is not an AdmissionReview"),
    "is for another question": ({"uid": "other", "allowed": True}, "expected response.uid="),
    "has an odd status": ({"allowed": False, "status": "no"}, "the response is not an AdmissionReview"),
    "has a bad patch": (
        {"allowed": True, "patchType": "JSONPatch", "patch": "W3sib3AiOiJyZW1vdmUiLCJwYXRoIjoiL25vdGhpbmcifV0="},
        "the patch cannot be applied",
    ),
}


@pytest.mark.parametrize("case", BROKEN)
async def test_a_broken_webhook_fails_or_is_ignored(api, webhook, make, case):
    """C013; its configuration can always be deleted."""
    webhook.answers["/x"], words = BROKEN[case]
    rules = [{**RULE, "apiGroups": ["*"], "resources": ["*/*"], "operations": ["*"]}]
    await webhook.declare(api, "Mutating", timeoutSeconds=1 if case == "hangs" else 30, rules=rules)
    answer = await api.call("POST", CONFIGS, make.config_map())
    assert answer.status == 500
    assert 'failed calling webhook "hook.example.org": failed to call webhook: ' in answer.json["message"]
    assert words in answer.json["message"]
    await api.patch(
        f"{MUTATING}/hook",
        {"webhooks": [{**(await api.get(f"{MUTATING}/hook"))["webhooks"][0], "failurePolicy": "Ignore"}]},
    )
    await api.get(MUTATING)
    assert (await api.call("POST", CONFIGS, make.config_map())).status == 201
    await api.ok("DELETE", f"{MUTATING}/hook")


@pytest.mark.parametrize("bundle", ["Cg==", "bm9uZQ=="])
async def test_certificates_that_cannot_be_read_are_the_webhooks_failure(api, webhook, make, bundle):
    """Tools leave a newline there until another one fills the certificates in."""
    client = {"url": f"https://127.0.0.1:{webhook.port}/x", "caBundle": bundle}
    await webhook.declare(api, "Validating", clientConfig=client)
    answer = await api.call("POST", CONFIGS, make.config_map())
    assert (answer.status, "unable to load root certificates from caBundle" in answer.json["message"]) == (500, True)
    await webhook.declare(api, "Mutating", clientConfig=client, failurePolicy="Ignore")
    await api.ok("DELETE", f"{VALIDATING}/hook")
    await api.get(VALIDATING)
    assert (await api.call("POST", CONFIGS, make.config_map())).status == 201


class Reader:
    """Caches with one Service of two endpoints, of which one is ready."""

    def get(self, resource, namespace, name):
        found = {"spec": {"ports": [{"port": 443, "name": "https"}, {"port": 80, "name": "http"}]}}
        return found if (resource, namespace, name) == ("services", "default", "hook") else None

    def list(self, resource, namespace=""):
        endpoints = [
            {"addresses": ["10.0.0.5"], "conditions": {"ready": True}},
            {"addresses": ["10.0.0.6"], "conditions": {"ready": False}},
        ]
        ports = [{"name": "https", "port": 8443}, {"name": "http", "port": 8080}]
        return [
            {"metadata": {"labels": {"kubernetes.io/service-name": "hook"}}, "ports": ports, "endpoints": endpoints}
        ]


def test_a_service_webhook_is_called_at_an_endpoint_under_the_services_name():
    service = {"namespace": "default", "name": "hook", "path": "/x", "port": 443}
    assert webhook_url({"service": service}, Reader()) == ("https://10.0.0.5:8443/x", "hook.default.svc")
    with pytest.raises(WebhookError, match='service "other" not found'):
        webhook_url({"service": {**service, "name": "other"}}, Reader())
    with pytest.raises(WebhookError, match="has no port 1"):
        webhook_url({"service": {**service, "port": 1}}, Reader())


async def test_owners_that_a_webhook_names_are_not_stored(api, webhook, make):
    forged = {
        "manager": "forged",
        "operation": "Update",
        "apiVersion": "v1",
        "fieldsType": "FieldsV1",
        "fieldsV1": {"f:data": {}},
    }
    webhook.answers["/x"] = webhook.change({"op": "add", "path": "/metadata/managedFields", "value": [forged]})
    await webhook.declare(api, "Mutating")
    for method, path in (("POST", CONFIGS), ("PUT", f"{CONFIGS}/one")):
        written = await api.ok(method, f"{path}?fieldManager=writer", make.config_map(labels={"by": method}))
        assert [one["manager"] for one in written["metadata"]["managedFields"]] == ["writer"]
        assert b"forged" not in (await api.store.get("core/configmaps/default/one")).value


async def test_a_built_in_kind_is_patched_in_the_version_of_the_rule(api, webhook):
    rule = {**webhook.rule, "apiGroups": ["autoscaling"], "resources": ["horizontalpodautoscalers"]}
    webhook.answers["/x"] = webhook.change(
        {"op": "replace", "path": "/spec/targetCPUUtilizationPercentage", "value": 5}
    )
    await webhook.declare(api, "Mutating", rules=[rule])
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 2}
    path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
    created = await api.ok("POST", path, {"metadata": {"name": "web"}, "spec": spec})
    assert created["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"] == 5
