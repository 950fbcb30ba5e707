"""CustomResourceDefinitions themselves: names, versions, status, and how they go."""

import asyncio
import copy

import pytest

from windlass.admission.chain import AdmissionChain
from windlass.apimachinery.openapi.definitions import Definitions, OpenApiVersion
from windlass.apis.meta.v1 import ApiObject, ObjectMeta
from windlass.registry.backend import Backend, CacheReader
from windlass.registry.kind_sources import KindSources
from windlass.testing.kinds import builtin_scheme
from windlass_api.crds.controller import CrdController
from windlass_kinds.apiextensions.custom import kinds_of

AGGREGATED = {"accept": "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"}
CERTS = "certificates.certs.example.org"


async def test_the_definitions_are_discovered(api):
    """C037"""
    assert "apiextensions.k8s.io" in [group["name"] for group in (await api.get("/apis"))["groups"]]
    assert (await api.get("/apis/apiextensions.k8s.io"))["preferredVersion"]["version"] == "v1"
    listed = await api.get("/apis/apiextensions.k8s.io/v1")
    assert "customresourcedefinitions" in [resource["name"] for resource in listed["resources"]]


async def test_a_custom_resource_is_discovered_until_its_crd_is_deleted(api, certificates):
    """C026, C028"""
    found = await api.get("/apis", headers=AGGREGATED)
    (group,) = [item for item in found["items"] if item["metadata"]["name"] == "certs.example.org"]
    resource = group["versions"][0]["resources"][0]
    assert (resource["resource"], resource["scope"], resource["shortNames"]) == ("certificates", "Namespaced", ["cert"])
    assert resource["responseKind"] == {"group": "certs.example.org", "version": "v1", "kind": "Certificate"}
    assert {"get", "list", "watch", "create", "deletecollection"} <= set(resource["verbs"])
    assert [one["subresource"] for one in resource["subresources"]] == ["scale", "status"]
    await api.ok("POST", certificates.collection, certificates.certificate())
    async with api.watch(f"{certificates.collection}?watch=1&resourceVersion=0") as events:
        await api.ok("DELETE", f"{certificates.definitions}/{CERTS}")
        assert [event["type"] for event in await events.take(2)] == ["ADDED", "DELETED"]
        assert await events.next() is None
    assert (await api.call("GET", certificates.collection)).status == 404
    assert "certs.example.org" not in [group["name"] for group in (await api.get("/apis"))["groups"]]


async def test_a_definition_waits_for_its_objects(api, certificates):
    held = certificates.certificate()
    held["metadata"]["finalizers"] = ["example.org/hold"]
    await api.ok("POST", certificates.collection, held)
    path = f"{certificates.definitions}/{CERTS}"
    async with api.watch(f"{certificates.definitions}?watch=1&fieldSelector=metadata.name={CERTS}") as events:
        deleted = await api.ok("DELETE", path)
        assert deleted["metadata"]["finalizers"] == ["customresourcecleanup.apiextensions.k8s.io"]
        while "waiting for finalizers" not in str(await events.next()):
            continue
        refused = await api.call("POST", certificates.collection, certificates.certificate("new"))
        assert (refused.status, refused.json["message"]) == (
            405, "create not allowed while custom resource definition is terminating"
        )  # fmt: skip
        await api.patch(f"{certificates.collection}/web", {"metadata": {"finalizers": None}})
        await api.clock.advance(1)
        while (await events.next())["type"] != "DELETED":
            continue
    assert (await api.call("GET", path)).status == 404


async def test_objects_that_a_webhook_keeps_hold_up_no_other_definition(api, certificates, webhook):
    """As when an operator is gone and its webhook is not: the condition says what is in the way."""
    await api.ok("POST", certificates.collection, certificates.certificate())
    rule = {"apiGroups": ["certs.example.org"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}
    await webhook.declare(
        api, "Validating", rules=[rule], clientConfig={"service": {"name": "gone", "namespace": "default"}}
    )
    async with api.watch(f"{certificates.definitions}?watch=1&fieldSelector=metadata.name={CERTS}") as events:
        await api.ok("DELETE", f"{certificates.definitions}/{CERTS}")
        while "could not be deleted: web: Internal error occurred: failed calling webhook" not in str(
            await events.next()
        ):
            continue
        later = asyncio.create_task(certificates.declare(certificates.definition("Later", "later.example.org")))
        while not later.done():
            await api.clock.advance(1)
        await later
        await api.ok("DELETE", "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/hook")
        await api.clock.advance(1)
        while (await events.next())["type"] != "DELETED":
            continue


async def test_status_has_an_endpoint(api, certificates):
    """C034"""
    path = f"{certificates.definitions}/{CERTS}/status"
    one = await api.get(path)
    one["status"]["conditions"].append({"type": "StatusUpdate", "status": "True", "reason": "E2E"})
    await api.ok("PUT", path, one)
    conditions = (await api.get(path))["status"]["conditions"]
    assert [found["type"] for found in conditions] == ["NamesAccepted", "Established", "StatusUpdate"]
    patched = await api.patch(path, {"status": {"conditions": [*conditions, {"type": "Second", "status": "False"}]}})
    assert patched["status"]["conditions"][-1]["type"] == "Second"
    assert patched["status"]["storedVersions"] == ["v1"]


async def test_definitions_are_listed_and_deleted_by_label(api, custom):
    """C035"""
    for number, kind in enumerate(("One", "Two", "Three")):
        made = custom.definition(kind)
        made["metadata"]["labels"] = {"half": str(number % 2)}
        await custom.declare(made)
    chosen = f"{custom.definitions}?labelSelector=half=0"
    assert [item["spec"]["names"]["kind"] for item in (await api.get(chosen))["items"]] == ["One", "Three"]
    async with api.watch(f"{custom.definitions}?watch=1") as events:
        await api.ok("DELETE", chosen)
        gone = set()
        while len(gone) < 2:
            event = await events.next()
            gone |= {event["object"]["metadata"]["name"]} if event["type"] == "DELETED" else set()
    assert [item["spec"]["names"]["kind"] for item in (await api.get(custom.definitions))["items"]] == ["Two"]


async def test_a_name_that_is_taken_is_not_served(api, certificates):
    second = certificates.definition("Ticket")
    second["spec"]["names"]["shortNames"] = ["cert"]
    async with api.watch(
        f"{certificates.definitions}?watch=1&fieldSelector=metadata.name=tickets.certs.example.org"
    ) as events:
        await api.ok("POST", certificates.definitions, second)
        while not (conditions := (await events.next())["object"]["status"].get("conditions")):
            continue
    assert [(one["type"], one["status"], one["reason"], one["message"]) for one in conditions] == [
        ("NamesAccepted", "False", "ShortNamesConflict", '"cert" is already in use'),
        ("Established", "False", "NotAccepted", "not all names are accepted"),
    ]
    assert (await api.call("GET", "/apis/certs.example.org/v1/tickets")).status == 404


async def test_one_of_two_concurrent_definitions_gets_the_name(api, custom):
    await api.ok("POST", custom.definitions, custom.definition("Certificate"))
    other = custom.definition("Certification")
    other["spec"]["names"]["kind"] = "Certificate"
    other["spec"]["names"]["shortNames"] = []
    await api.ok("POST", custom.definitions, other)
    async with api.watch(f"{custom.definitions}?watch=1") as events:
        reasons = {}
        while len(reasons) < 2:
            one = (await events.next())["object"]
            for found in one["status"].get("conditions") or ():
                if found["type"] == "NamesAccepted":
                    reasons[one["metadata"]["name"]] = found["reason"]
    assert sorted(reasons.values()) == ["NoConflicts", "SingularConflict"]


async def test_versions_differ_in_their_name_alone(api, custom):
    declared = custom.definition()
    old = copy.deepcopy(declared["spec"]["versions"][0])
    declared["spec"]["versions"].append({**old, "name": "v1beta1", "storage": False, "deprecated": True})
    await custom.declare(declared)
    group = await api.get("/apis/certs.example.org")
    assert [version["version"] for version in group["versions"]] == ["v1", "v1beta1"]
    before = custom.collection.replace("/v1/", "/v1beta1/")
    answer = await api.call("POST", before, {**custom.certificate(), "apiVersion": "certs.example.org/v1beta1"})
    assert answer.warnings == ['299 - "certs.example.org/v1beta1 Certificate is deprecated"']
    assert answer.json["apiVersion"] == "certs.example.org/v1beta1"
    assert (await api.call("GET", before)).warnings == answer.warnings
    assert (await api.get(f"{custom.collection}/web"))["apiVersion"] == "certs.example.org/v1"
    assert {item["apiVersion"] for item in (await api.get(before))["items"]} == {"certs.example.org/v1beta1"}
    async with api.watch(f"{before}?watch=1") as events:
        assert (await events.next())["object"]["apiVersion"] == "certs.example.org/v1beta1"


async def test_openapi_has_each_served_version(api, custom):
    """C038, C044, C046: definitions by group and version, and they go when a version is served no more."""
    declared = custom.definition()
    declared["spec"]["versions"].append(
        {**copy.deepcopy(declared["spec"]["versions"][0]), "name": "v2", "storage": False}
    )
    await custom.declare(declared, custom.definition("Ticket", "other.example.org"))
    names = {"org.example.certs.v1.Certificate", "org.example.certs.v2.Certificate", "org.example.other.v1.Ticket"}
    definitions = (await api.get("/openapi/v2"))["definitions"]
    assert names <= definitions.keys()
    kept = definitions["org.example.certs.v1.Certificate"]
    gvk = {"group": "certs.example.org", "kind": "Certificate", "version": "v1"}
    assert (kept["x-kubernetes-group-version-kind"], kept["required"]) == ([gvk], ["spec"])
    declared["spec"]["versions"][1]["served"] = False
    await api.patch(f"{custom.definitions}/{CERTS}", {"spec": {"versions": declared["spec"]["versions"]}})
    definitions = (await api.get("/openapi/v2"))["definitions"]
    assert "org.example.certs.v2.Certificate" not in definitions
    assert definitions["org.example.certs.v1.Certificate"] == kept


async def test_openapi_v3_shows_what_explain_prints(api, certificates):
    """C041"""
    assert "apis/certs.example.org/v1" in (await api.get("/openapi/v3"))["paths"]
    document = await api.get("/openapi/v3/apis/certs.example.org/v1")
    shown = document["components"]["schemas"]["org.example.certs.v1.Certificate"]
    assert shown["description"] == "A certificate that is kept fresh."
    spec = shown["properties"]["spec"]["properties"]
    assert spec["secretName"]["description"] == "Secret that gets the certificate."
    assert spec["free"]["properties"] == {"known": {"type": "integer"}}


def broken(change):
    def wrong(one):
        change(one["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"])

    return wrong


SPEC = "spec.versions[0].schema.openAPIV3Schema.properties[spec].properties"
WRONG = {
    "no type": (broken(lambda spec: spec["secretName"].pop("type")), f"{SPEC}[secretName].type",
                "Required value: must not be empty for specified object fields"),
    "bad default": (broken(lambda spec: spec["replicas"].update(default="x")), f"{SPEC}[replicas].default",
                    f'Invalid value: "string": {SPEC}[replicas].default in body must be of type integer: "string"'),
    "reference": (broken(lambda spec: spec["replicas"].update({"$ref": "#/x"})), f"{SPEC}[replicas].$ref",
                  "Forbidden: $ref is not supported"),
    "pattern": (broken(lambda spec: spec["secretName"].update(pattern="a(")), f"{SPEC}[secretName].pattern",
                'Invalid value: "a(": must be a valid regular expression, but isn\'t: missing ): a('),
    "both": (broken(lambda spec: spec["labels"].update(properties={"a": {"type": "string"}})),
             f"{SPEC}[labels].additionalProperties", "Forbidden: additionalProperties and properties are mutual exclusive"),
    "name": (lambda one: one["metadata"].update(name="other"), "metadata.name",
             'Invalid value: "other": must be spec.names.plural+"."+spec.group'),
    "scope": (lambda one: one["spec"].update(scope="World"), "spec.scope",
              'Unsupported value: "World": supported values: "Cluster", "Namespaced"'),
    "storage": (lambda one: one["spec"]["versions"][0].update(storage=False), "spec.versions",
                'Invalid value: ["v1"]: must have exactly one version marked as storage version'),
}  # fmt: skip


@pytest.mark.parametrize("case", WRONG)
async def test_a_bad_definition_is_rejected_with_its_path(api, custom, case):
    change, field, message = WRONG[case]
    one = custom.definition()
    change(one)
    answer = await api.call("POST", custom.definitions, one)
    assert answer.status == 422
    assert (field, message) in [(cause["field"], cause["message"]) for cause in answer.json["details"]["causes"]]


@pytest.mark.parametrize("late", ["listing", "deleting"])
async def test_a_server_that_is_late_spares_the_next_definition_of_the_name(api, certificates, monkeypatch, late):
    """All servers clean up after a definition; one may be done, and everything made anew, while another is at it."""
    scheme, path = builtin_scheme(), f"{certificates.definitions}/{CERTS}"
    backend = Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), CacheReader(api.cache, scheme))
    slow = CrdController(backend, KindSources(scheme, api.cache))
    await api.ok("POST", certificates.collection, certificates.certificate())
    old = await api.get(path)
    part, name = (api.cache, "read_barrier") if late == "listing" else (api.store, "delete")

    async def overtaken(*arguments, **options):
        monkeypatch.undo()
        async with api.watch(f"{path}?watch=1") as events:
            await api.ok("DELETE", path)
            while (await events.next())["type"] != "DELETED":
                continue
        await certificates.declare(certificates.definition())
        await api.ok("POST", certificates.collection, certificates.certificate())
        return await getattr(part, name)(*arguments, **options)

    monkeypatch.setattr(part, name, overtaken)
    await slow._clean(old)
    await api.get(f"{certificates.collection}/web")
    new = await api.get(path)
    assert new["metadata"]["uid"] != old["metadata"]["uid"]
    assert "Terminating" not in [one["type"] for one in new["status"]["conditions"]]


async def stop_serving(api, custom):
    await api.patch(
        f"{custom.definitions}/{CERTS}",
        [{"op": "replace", "path": "/spec/versions/0/served", "value": False}],
        "json-patch",
    )
    await api.get("/apis")


async def test_watches_end_when_their_version_is_served_no_more(api, certificates):
    async with api.watch(f"{certificates.collection}?watch=1") as events:
        await api.patch(f"{certificates.definitions}/{CERTS}", {"metadata": {"labels": {"ends": "nothing"}}})
        await api.ok("POST", certificates.collection, certificates.certificate())
        assert (await events.next())["type"] == "ADDED"
        await stop_serving(api, certificates)
        assert await events.next() is None


async def test_no_watch_starts_on_a_version_that_was_removed_while_it_waited(api, certificates, monkeypatch):
    async def overtaken(_seconds):
        monkeypatch.undo()
        await stop_serving(api, certificates)

    await api.get(certificates.collection)
    monkeypatch.setattr(api.cache, "read_barrier", overtaken)
    assert (await api.call("GET", f"{certificates.collection}?watch=1")).status == 404


async def test_a_definition_of_a_built_in_snapshot_kind_is_established_and_owns_nothing(api, custom):
    snapshots = "/apis/snapshot.storage.k8s.io/v1/namespaces/default/volumesnapshots"
    definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    snapshot = {"metadata": {"name": "kept"}, "spec": {"source": {"persistentVolumeClaimName": "data"}}}
    stored = await api.ok("POST", snapshots, snapshot)
    declared = custom.definition("VolumeSnapshot", "snapshot.storage.k8s.io", schema={"type": "object"})
    declared["metadata"]["annotations"] = {"api-approved.kubernetes.io": "https://example.com/review"}
    await custom.declare(declared)
    assert await api.get(f"{snapshots}/kept") == stored  # the definition's schema would prune the spec
    listed = [one["name"] for one in (await api.get("/apis/snapshot.storage.k8s.io/v1"))["resources"]]
    assert listed.count("volumesnapshots") == 1
    async with api.watch(f"{definitions}?watch=1") as watch:
        await api.ok("DELETE", f"{definitions}/{declared['metadata']['name']}")
        while (await watch.next())["type"] != "DELETED":
            pass
    assert await api.get(f"{snapshots}/kept") == stored


async def test_a_definition_without_fields_is_published_as_a_bare_object(custom):
    declared = custom.definition(schema={"type": "object", "x-kubernetes-preserve-unknown-fields": True})
    kinds = kinds_of({**declared, "status": {"acceptedNames": declared["spec"]["names"]}})
    v2 = Definitions(OpenApiVersion.V2)
    v2.add_kinds(kinds)
    assert set(v2.found["org.example.certs.v1.Certificate"]) == {"type", "x-kubernetes-group-version-kind"}
    v3 = Definitions(OpenApiVersion.V3)
    v3.add_kinds(kinds)
    published = v3.found["org.example.certs.v1.Certificate"]
    assert published["x-kubernetes-preserve-unknown-fields"]
    assert "description" not in published


def test_common_fields_are_explained_with_the_words_that_conformance_requires():
    assert ApiObject.wire_fields()["apiVersion"].description.startswith("APIVersion defines")
    assert ApiObject.wire_fields()["metadata"].description.startswith("Standard object's metadata")
    assert ObjectMeta.wire_fields()["creationTimestamp"].description.startswith("CreationTimestamp is a timestamp")
