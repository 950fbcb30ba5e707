"""Webhooks for objects of custom kinds."""

import copy

RULE = {"apiGroups": ["certs.example.org"], "apiVersions": ["v1"], "operations": ["*"], "resources": ["certificates"]}


async def test_a_webhook_denies_create_update_and_delete(api, certificates, webhook):
    """C010: an object that carries what is denied stays."""

    def judge(asked):
        return webhook.refuse() if "bad" in str((asked["object"] or asked["oldObject"])["spec"]) else {"allowed": True}

    await api.ok("POST", certificates.collection, certificates.certificate("old", secretName="bad"))
    await api.ok("POST", certificates.collection, certificates.certificate("good"))
    webhook.answers["/x"] = judge
    await webhook.declare(api, "Validating", rules=[RULE])
    assert (
        await api.call("POST", certificates.collection, certificates.certificate("new", secretName="bad"))
    ).status == 403
    patch = {"content-type": "application/merge-patch+json"}
    body = {"spec": {"secretName": "bad"}}
    assert (await api.call("PATCH", f"{certificates.collection}/good", body, headers=patch)).status == 403
    assert (await api.call("DELETE", f"{certificates.collection}/old")).status == 403
    await api.patch(f"{certificates.collection}/old", {"spec": {"secretName": "better"}})
    await api.ok("DELETE", f"{certificates.collection}/old")


async def test_a_webhook_changes_objects_whatever_version_is_stored(api, custom, webhook):
    """C016, C017; what no schema knows is pruned from its patch, too."""
    declared = custom.definition()
    declared["spec"]["versions"].append(
        {**copy.deepcopy(declared["spec"]["versions"][0]), "name": "v2", "storage": False}
    )
    await custom.declare(declared)
    added = ({"op": "add", "path": "/spec/duration", "value": "1h"}, {"op": "add", "path": "/spec/odd", "value": 1})
    webhook.answers["/x"] = webhook.change(*added)
    await webhook.declare(api, "Mutating", rules=[{**RULE, "operations": ["CREATE", "UPDATE"]}])
    made = await api.ok("POST", custom.collection, custom.certificate())
    assert (made["spec"]["duration"], made["spec"].get("odd")) == ("1h", None)
    for version in declared["spec"]["versions"]:
        version["storage"] = not version["storage"]
    moved = await api.patch(
        f"{custom.definitions}/certificates.certs.example.org", {"spec": {"versions": declared["spec"]["versions"]}}
    )
    assert moved["status"]["storedVersions"] == ["v1", "v2"]
    patched = await api.patch(f"{custom.collection}/web", {"spec": {"replicas": 2, "duration": "5h"}})
    assert (patched["apiVersion"], patched["spec"]["replicas"], patched["spec"]["duration"]) == (
        "certs.example.org/v1",
        2,
        "1h",
    )
