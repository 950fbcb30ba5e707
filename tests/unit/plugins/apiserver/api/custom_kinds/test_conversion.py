"""Versions that a webhook converts into each other."""

import copy

import pytest

OLD = "/apis/certs.example.org/v1beta1/namespaces/default/certificates"


def convert(request):
    """v1 has spec.secretName, v1beta1 calls it spec.secret."""
    names = {"v1": ("secret", "secretName"), "v1beta1": ("secretName", "secret")}
    version = request["desiredAPIVersion"]
    before, after = names[version.rpartition("/")[2]]
    made = []
    for obj in request["objects"]:
        spec = {after if key == before else key: value for key, value in obj["spec"].items()}
        made.append({**obj, "apiVersion": version, "spec": spec})
    return {"result": {"status": "Success"}, "convertedObjects": made}


@pytest.fixture
async def converted(custom, webhook):
    webhook.answers["/convert"] = convert
    client = {"url": f"https://127.0.0.1:{webhook.port}/convert", "caBundle": webhook.ca}
    conversion = {"strategy": "Webhook", "webhook": {"clientConfig": client, "conversionReviewVersions": ["v1"]}}
    declared = custom.definition(conversion=conversion)
    old = {
        **copy.deepcopy(declared["spec"]["versions"][0]),
        "name": "v1beta1",
        "storage": False,
        "selectableFields": [],
    }
    spec = old["schema"]["openAPIV3Schema"]["properties"]["spec"]
    spec["properties"]["secret"] = spec["properties"].pop("secretName")
    spec["required"] = ["secret", "issuerRef"]
    declared["spec"]["versions"].append(old)
    await custom.declare(declared)
    return custom


async def test_objects_are_converted_both_ways(api, converted, webhook):
    """C031"""
    await api.ok("POST", converted.collection, converted.certificate())
    shown = await api.get(f"{OLD}/web")
    assert (shown["apiVersion"], shown["spec"]["secret"]) == ("certs.example.org/v1beta1", "web-tls")
    sent = {**shown, "metadata": {"name": "two", "labels": {"a": "b"}}}
    made = await api.ok("POST", OLD, sent)
    assert made["spec"]["secret"] == "web-tls"
    assert (await api.get(f"{converted.collection}/two"))["spec"]["secretName"] == "web-tls"
    assert [item["spec"]["secret"] for item in (await api.get(OLD))["items"]] == ["web-tls", "web-tls"]
    count = len(webhook.asked)
    await api.get(OLD)
    assert len(webhook.asked) == count
    async with api.watch(f"{OLD}?watch=1") as events:
        assert {event["object"]["spec"]["secret"] for event in await events.take(2)} == {"web-tls"}
        patched = await api.patch(f"{OLD}/web", {"spec": {"secret": "other"}})
        assert patched["spec"]["secret"] == "other"
        assert (await events.next())["object"]["spec"]["secret"] == "other"
    assert (await api.get(f"{converted.collection}/web"))["spec"]["secretName"] == "other"


async def test_a_failing_webhook_reports_the_cause(api, converted, webhook):
    await api.ok("POST", converted.collection, converted.certificate())
    webhook.answers["/convert"] = lambda _asked: {"result": {"status": "Failed", "message": "cannot"}}
    answer = await api.call("GET", f"{OLD}/web")
    assert (answer.status, answer.json["message"]) == (
        500, "conversion webhook for certs.example.org/v1, Kind=Certificate failed: cannot"
    )  # fmt: skip
    assert (await api.get(f"{converted.collection}/web"))["spec"]["secretName"] == "web-tls"


async def test_a_stricter_schema_ratchets_unchanged_values(api, certificates):
    one = certificates.certificate(secretName="UPPER")
    one["metadata"]["finalizers"] = ["example.org/hold"]
    await api.ok("POST", certificates.collection, one)
    path = f"{certificates.definitions}/certificates.certs.example.org"
    versions = (await api.get(path))["spec"]["versions"]
    versions[0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["secretName"]["pattern"] = "^[a-z]+$"
    await api.patch(path, {"spec": {"versions": versions}})
    await api.get(path)  # what a read has shown is obeyed
    merge = {"content-type": "application/merge-patch+json"}
    refused = await api.call(
        "PATCH", f"{certificates.collection}/web", {"spec": {"secretName": "OTHER"}}, headers=merge
    )
    assert refused.status == 422
    await api.patch(f"{certificates.collection}/web", {"spec": {"replicas": 2}})
    await api.patch(f"{certificates.collection}/web/status", {"status": {"replicas": 1}})
    await api.patch(f"{certificates.collection}/web", {"metadata": {"finalizers": None}})
    await api.ok("DELETE", f"{certificates.collection}/web")
