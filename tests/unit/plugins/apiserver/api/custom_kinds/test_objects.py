"""Objects of a custom kind: every verb, as for built-in kinds."""

STRICT = "?fieldValidation=Strict"


async def test_an_object_is_defaulted_pruned_and_counted(api, certificates):
    sent = certificates.certificate(
        unknown=1, free={"any": {"thing": [1]}, "known": 2}, privateKey={"size": None, "odd": 1}
    )
    answer = await api.call("POST", certificates.collection, sent)
    assert answer.status == 201
    assert answer.warnings == [
        '299 - "unknown field \\"spec.unknown\\""',
        '299 - "unknown field \\"spec.privateKey.odd\\""',
    ]
    made = answer.json
    assert made["metadata"]["generation"] == 1
    assert made["spec"] == {
        "secretName": "web-tls",
        "issuerRef": {"name": "ca", "kind": "Issuer"},
        "duration": "2160h",
        "replicas": 1,
        "free": {"any": {"thing": [1]}, "known": 2},
        "privateKey": {"size": None, "algorithm": "RSA"},
    }


async def test_watch_reports_each_change(api, certificates):
    """C032"""
    async with api.watch(f"{certificates.collection}?watch=1") as events:
        await api.ok("POST", certificates.collection, certificates.certificate())
        await api.patch(f"{certificates.collection}/web", {"spec": {"replicas": 3}})
        await api.ok("DELETE", f"{certificates.collection}/web")
        assert [event["type"] for event in await events.take(3)] == ["ADDED", "MODIFIED", "DELETED"]


async def test_errors_use_kubernetes_messages(api, certificates):
    wrong = certificates.certificate(
        replicas="many",
        dnsNames=["a.org", "A", "a.org"],
        privateKey={"algorithm": "DSA"},
        secretName="",
        port=True,
        labels={"x": 1},
        template={"spec": {}},
    )
    del wrong["spec"]["issuerRef"]
    answer = await api.call("POST", certificates.collection, wrong)
    assert answer.status == 422
    found = {cause["field"]: cause["message"] for cause in answer.json["details"]["causes"]}
    assert found == {
        "spec.issuerRef": "Required value",
        "spec.replicas": 'Invalid value: "string": spec.replicas in body must be of type integer: "string"',
        "spec.dnsNames[1]": "Invalid value: \"A\": spec.dnsNames[1] in body should match '^[a-z0-9.*-]+$'",
        "spec.dnsNames[2]": 'Duplicate value: "a.org"',
        "spec.privateKey.algorithm": 'Unsupported value: "DSA": supported values: "RSA", "ECDSA"',
        "spec.secretName": 'Invalid value: "": spec.secretName in body should be at least 1 chars long',
        "spec.port": 'Invalid value: "boolean": spec.port in body must be of type integer,string: "boolean"',
        "spec.labels.x": 'Invalid value: "integer": spec.labels.x in body must be of type string: "integer"',
        "spec.template.apiVersion": "Required value: must not be empty",
        "spec.template.kind": "Required value: must not be empty",
    }


async def test_strict_validation(api, certificates):
    """C050"""
    assert (await api.call("POST", certificates.collection + STRICT, certificates.certificate())).status == 201
    answer = await api.call("POST", certificates.collection + STRICT, certificates.certificate("two", odd=1))
    assert answer.status == 400
    assert answer.json["message"].endswith('strict decoding error: unknown field "spec.odd"')


async def test_a_kind_without_a_schema_takes_everything(api, custom):
    """C049, C052"""
    await custom.declare(custom.definition(schema={"type": "object", "x-kubernetes-preserve-unknown-fields": True}))
    path = f"{custom.collection}/any"
    body = {**custom.certificate("any"), "more": {"of": ["it"]}}
    apply = {"content-type": "application/apply-patch+yaml"}
    answer = await api.call("PATCH", f"{path}{STRICT}&fieldManager=me", body, headers=apply)
    assert answer.status == 201, answer
    assert answer.json["more"] == {"of": ["it"]}
    assert answer.json["metadata"]["managedFields"][0]["fieldsV1"]["f:more"] == {".": {}, "f:of": {}}
    raw = b'{"apiVersion":"certs.example.org/v1","kind":"Certificate","metadata":{"name":"two"},"spec":{"a":1,"a":2}}'
    refused = await api.call("POST", custom.collection + STRICT, raw)
    assert refused.status == 400
    assert 'duplicate field "spec.a"' in refused.json["message"]


async def test_status_and_scale_are_apart(api, certificates):
    await api.ok("POST", certificates.collection, {**certificates.certificate(), "status": {"replicas": 7}})
    path = f"{certificates.collection}/web"
    assert "status" not in await api.get(path)
    status = {"replicas": 2, "selector": "app=web", "conditions": [{"type": "Ready", "status": "True"}]}
    changed = await api.patch(f"{path}/status", {"spec": {"replicas": 9}, "status": status})
    assert (changed["status"], changed["spec"]["replicas"], changed["metadata"]["generation"]) == (status, 1, 1)
    scale = await api.get(f"{path}/scale")
    assert (scale["spec"], scale["status"]) == ({"replicas": 1}, {"replicas": 2, "selector": "app=web"})
    await api.patch(f"{path}/scale", {"spec": {"replicas": 4}})
    scaled = await api.get(path)
    assert (scaled["spec"]["replicas"], scaled["metadata"]["generation"]) == (4, 2)
    refused = await api.call(
        "PATCH", path, {"spec": {"replicas": 10}}, headers={"content-type": "application/merge-patch+json"}
    )
    assert refused.json["details"]["causes"][0]["message"] == (
        "Invalid value: 10: spec.replicas in body should be less than or equal to 9"
    )


async def test_what_has_no_place_for_replicas_is_not_scaled(api, custom):
    await custom.declare(custom.definition(schema={"type": "object", "x-kubernetes-preserve-unknown-fields": True}))
    odd = {**custom.certificate(), "spec": "none", "status": {"selector": "5"}}
    made = await api.ok("POST", custom.collection, odd)
    await api.ok("PUT", f"{custom.collection}/web/status", {**odd, "metadata": made["metadata"]})
    assert (await api.get(f"{custom.collection}/web/scale"))["status"] == {"replicas": 0, "selector": "5"}
    patch = {"content-type": "application/merge-patch+json"}
    refused = await api.call("PATCH", f"{custom.collection}/web/scale", {"spec": {"replicas": 4}}, headers=patch)
    assert refused.status == 422
    assert "spec is not an object" in refused.json["message"]


async def test_columns_and_selectors(api, certificates):
    for name, secret in (("a", "one"), ("b", "two")):
        await api.ok("POST", certificates.collection, certificates.certificate(name, secretName=secret))
    await api.patch(
        f"{certificates.collection}/a/status", {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    )
    table = await api.get(certificates.collection, headers={"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"})
    assert [column["name"] for column in table["columnDefinitions"]] == ["Name", "Ready", "Secret", "Age"]
    assert [row["cells"] for row in table["rows"]] == [["a", "True", "one", "0s"], ["b", None, "two", "0s"]]
    found = await api.get(f"{certificates.collection}?fieldSelector=spec.secretName=two")
    assert [item["metadata"]["name"] for item in found["items"]] == ["b"]
    assert (await api.call("GET", f"{certificates.collection}?fieldSelector=spec.duration=1h")).status == 400


async def test_a_column_shows_the_first_of_several_matches(api, custom):
    definition = custom.definition()
    column = {"name": "Host", "type": "string", "jsonPath": ".spec.dnsNames[*]"}
    definition["spec"]["versions"][0]["additionalPrinterColumns"] = [column]
    await custom.declare(definition)
    await api.ok("POST", custom.collection, custom.certificate(dnsNames=["a.example.org", "b.example.org"]))
    table = await api.get(custom.collection, headers={"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"})
    assert table["rows"][0]["cells"] == ["web", "a.example.org"]


async def test_apply_follows_the_list_types(api, certificates):
    path, apply = f"{certificates.collection}/web", {"content-type": "application/apply-patch+yaml"}
    ours = certificates.certificate(dnsNames=["a.org"])
    theirs = {**certificates.certificate(), "spec": {"dnsNames": ["b.org"], "replicas": 2}}
    await api.ok("PATCH", f"{path}?fieldManager=us", ours, headers=apply)
    both = await api.ok("PATCH", f"{path}?fieldManager=them", theirs, headers=apply)
    assert both["spec"]["dnsNames"] == ["a.org", "b.org"]
    theirs["spec"]["secretName"] = "mine"
    refused = await api.call("PATCH", f"{path}?fieldManager=them", theirs, headers=apply)
    assert refused.status == 409
    assert refused.json["details"]["causes"][0]["field"] == ".spec.secretName"


async def test_a_strategic_merge_patch_is_rejected(api, certificates):
    await api.ok("POST", certificates.collection, certificates.certificate())
    headers = {"content-type": "application/strategic-merge-patch+json"}
    answer = await api.call("PATCH", f"{certificates.collection}/web", {"spec": {}}, headers=headers)
    assert answer.status == 415
    assert "strategic" not in answer.json["message"]


async def test_a_collection_is_deleted_by_label(api, certificates):
    for name in "abc":
        one = certificates.certificate(name)
        one["metadata"]["labels"] = {"name": name}
        await api.ok("POST", certificates.collection, one)
    await api.ok("DELETE", f"{certificates.collection}?labelSelector=name in (a,b)".replace(" ", "%20"))
    assert [item["metadata"]["name"] for item in (await api.get(certificates.collection))["items"]] == ["c"]


async def test_empty_metadata_is_not_stored(api, custom):
    await custom.declare(custom.definition())
    empty = {"metadata": {"name": "web", "labels": {}, "finalizers": []}}
    made = await api.ok("POST", custom.collection, {**custom.certificate(), **empty})
    assert not {"labels", "finalizers"} & made["metadata"].keys()
    assert await api.patch(f"{custom.collection}/web", empty) == made
