"""Whatever reads a custom resource's fields sees them in its own version."""

import pytest

FIELDS = {"v1": ("tier", "size"), "v2": ("stage", "replicas")}
V1 = "/apis/example.org/v1/sites"
V2 = "/apis/example.org/v2/sites"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
V2_RULE = {"apiGroups": ["example.org"], "apiVersions": ["v0", "v2"], "operations": ["*"], "resources": ["sites"]}
DOWN = {"result": {"status": "Failed", "message": "down"}}


def convert(request):
    """Rename the fields. In v2, a label repeats the name."""
    wanted = request["desiredAPIVersion"]
    converted = []
    for obj in request["objects"]:
        names = dict(zip(FIELDS[obj["apiVersion"][-2:]], FIELDS[wanted[-2:]], strict=True))
        spec = {names[key]: value for key, value in obj.get("spec", {}).items()}
        labels = {"site": obj["metadata"]["name"]} if wanted.endswith("v2") else {}
        converted.append({**obj, "apiVersion": wanted, "metadata": {**obj["metadata"], "labels": labels}, "spec": spec})
    return {"result": {"status": "Success"}, "convertedObjects": converted}


def versions(storage="v1"):
    found = []
    for name, (text, number) in FIELDS.items():
        spec = {"type": "object", "properties": {text: {"type": "string"}, number: {"type": "integer"}}}
        scale = {"specReplicasPath": f".spec.{number}", "statusReplicasPath": ".status.count"}
        found.append({
            "name": name, "served": True, "storage": name == storage, "subresources": {"scale": scale},
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}},
            "selectableFields": [{"jsonPath": f".spec.{text}"}],
            "additionalPrinterColumns": [{"name": text, "type": "string", "jsonPath": f".spec.{text}"}],
        })  # fmt: skip
    return found


@pytest.fixture(autouse=True)
async def definition(api, custom, webhook):
    """Store the sites a and c in prod, and b in test. Return the definition's path."""
    webhook.answers["/convert"] = convert
    client = {"url": f"https://127.0.0.1:{webhook.port}/convert", "caBundle": webhook.ca}
    conversion = {"strategy": "Webhook", "webhook": {"clientConfig": client, "conversionReviewVersions": ["v1"]}}
    await custom.declare(
        custom.definition("Site", "example.org", scope="Cluster", versions=versions(), conversion=conversion)
    )
    for name, tier in {"a": "prod", "b": "test", "c": "prod"}.items():
        await apply(api, f"{V1}/{name}", "first", tier=tier, size=3)
    return f"{custom.definitions}/sites.example.org"


async def apply(api, path, manager, **spec):
    headers = {"content-type": "application/apply-patch+yaml"}
    return await api.call("PATCH", f"{path}?fieldManager={manager}", {"spec": spec}, headers=headers)


def names(listed):
    return [item["metadata"]["name"] for item in listed["items"]]


async def test_lists_select_in_the_requested_version(api):
    first = await api.get(f"{V2}?fieldSelector=spec.stage=prod&limit=1")
    rest = await api.get(f"{V2}?fieldSelector=spec.stage=prod&limit=1&continue={first['metadata']['continue']}")
    assert (names(first), names(rest)) == (["a"], ["c"])
    assert names(await api.get(f"{V2}?fieldSelector=spec.stage=prod,metadata.name!=a")) == ["c"]
    assert names(await api.get(f"{V2}?labelSelector=site=c")) == ["c"]


@pytest.mark.parametrize("storage", ["v1", "v2"])
async def test_a_collections_deletion_keeps_what_does_not_match(api, definition, webhook, storage):
    await api.patch(definition, {"spec": {"versions": versions(storage)}})
    await api.get(definition)
    webhook.answers["/convert"] = DOWN
    assert (await api.call("DELETE", f"{V2}?fieldSelector=spec.stage!=prod")).status == 500
    webhook.answers["/convert"] = convert
    assert names(await api.ok("DELETE", f"{V2}?fieldSelector=spec.stage!=prod")) == ["b"]
    assert names(await api.get(f"{V1}?fieldSelector=spec.tier=prod")) == ["a", "c"]


async def test_objects_enter_and_leave_a_watch(api):
    async with api.watch(f"{V2}?watch=1&fieldSelector=spec.stage=test") as events:
        seen = [await events.next()]
        await api.patch(f"{V1}/a", {"spec": {"size": 1}})
        await api.patch(f"{V1}/a", {"spec": {"tier": "test"}})
        await api.patch(f"{V1}/a", {"spec": {"size": 2}})
        left = await api.patch(f"{V1}/b", {"spec": {"tier": "prod"}})
        await api.ok("DELETE", f"{V1}/b")
        await api.ok("DELETE", f"{V1}/a")
        seen += await events.take(4)
    summary = [f"{event['type']} {event['object']['metadata']['name']}" for event in seen]
    assert summary == ["ADDED b", "ADDED a", "MODIFIED a", "DELETED b", "DELETED a"]
    assert seen[3]["object"]["metadata"]["resourceVersion"] == left["metadata"]["resourceVersion"]


async def test_scale_and_tables(api):
    assert (await api.get(f"{V2}/a/scale"))["spec"] == {"replicas": 3}
    await api.patch(f"{V2}/a/scale", {"spec": {"replicas": 4}})
    assert (await api.get(f"{V1}/a"))["spec"]["size"] == 4
    table = await api.call("GET", V2, headers={"accept": "application/json;as=Table;g=meta.k8s.io;v=v1"})
    assert [row["cells"][1] for row in table.json["rows"]] == ["prod", "test", "prod"]


async def test_fields_are_owned_across_versions(api, definition):
    rejected = await apply(api, f"{V2}/a", "second", stage="test")
    assert rejected.json["message"].endswith('conflict with "first": .spec.tier')
    await apply(api, f"{V2}/a", "second", stage="prod")
    assert (await apply(api, f"{V1}/a", "first")).json["spec"] == {"tier": "prod"}
    patched = await api.patch(f"{V2}/b", {"spec": {"stage": "prod"}})
    assert "f:tier" not in patched["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"]
    old, new = versions()
    await api.patch(definition, {"spec": {"versions": [{**old, "served": False}, new]}})
    await api.get(definition)
    assert (await apply(api, f"{V2}/c", "first", stage="prod")).json["spec"] == {"stage": "prod"}
    assert (await api.call("GET", V1)).status == 404


async def test_an_apply_skips_no_owner_while_the_webhook_fails(api, webhook):
    await apply(api, f"{V2}/d", "second", stage="prod")
    webhook.answers["/convert"] = DOWN
    assert (await apply(api, f"{V1}/d", "first", tier="test")).status == 409
    assert (await apply(api, f"{V1}/d", "second", size=1)).status == 500
    assert (await api.patch(f"{V1}/d", {"spec": {"size": 2}}))["spec"] == {"tier": "prod", "size": 2}


async def test_admission_webhooks_get_the_version_of_their_rule(api, webhook):
    webhook.answers["/mutate"] = webhook.change({"op": "replace", "path": "/spec/replicas", "value": 7})
    webhook.answers["/validate"] = {"allowed": True}
    conditions = [{"name": "prod", "expression": "object.spec.stage == 'prod'"}]
    await webhook.declare(api, "Mutating", "/mutate", rules=[V2_RULE], matchConditions=conditions)
    await webhook.declare(api, "Validating", "/validate", rules=[V2_RULE])
    assert (await api.patch(f"{V1}/b", {"spec": {"tier": "prod"}}))["spec"] == {"tier": "prod", "size": 7}
    review = dict(webhook.asked)["/validate"]
    assert [review[key]["spec"]["stage"] for key in ("oldObject", "object")] == ["test", "prod"]
    assert [review[key]["version"] for key in ("kind", "requestKind", "requestResource")] == ["v2", "v1", "v1"]
    webhook.answers["/convert"] = DOWN
    assert (await apply(api, f"{V1}/d", "first", tier="test")).status == 500


async def test_policies_get_objects_and_parameters_in_their_versions(api, webhook):
    policy = {
        "paramKind": {"apiVersion": "example.org/v2", "kind": "Site"},
        "matchConstraints": {"resourceRules": [V2_RULE]},
        "validations": [{"expression": "object.spec.stage != params.spec.stage", "message": "taken"}],
    }
    reference = {"name": "a", "parameterNotFoundAction": "Deny"}
    binding = {"policyName": "p", "validationActions": ["Deny"], "paramRef": reference}
    for plural, spec in {"validatingadmissionpolicies": policy, "validatingadmissionpolicybindings": binding}.items():
        await api.ok("POST", f"{ADMISSION}/{plural}", {"metadata": {"name": "p"}, "spec": spec})
        await api.get(f"{ADMISSION}/{plural}/p")
    assert (await apply(api, f"{V1}/d", "first", tier="prod")).json["message"].endswith("taken")
    assert (await apply(api, f"{V1}/d", "first", tier="test")).status == 201
    webhook.answers["/convert"] = DOWN
    assert (await apply(api, f"{V1}/e", "first", tier="test")).json["message"].endswith("down")


async def test_a_definitions_deletion_leaves_objects_intact_for_their_finalizers(api, definition):
    await api.patch(f"{V1}/a", {"metadata": {"finalizers": ["example.org/hold"]}})
    await api.patch(definition, {"spec": {"versions": versions("v2")}})
    await api.get(definition)
    async with api.watch(f"{V2}?watch=1&fieldSelector=metadata.name=a") as events:
        await events.next()
        await api.ok("DELETE", definition)
        marked = (await events.next())["object"]
    assert marked["metadata"]["deletionTimestamp"]
    assert marked["spec"] == {"stage": "prod", "replicas": 3}
