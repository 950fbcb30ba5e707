"""Defaults that would multiply an object's size are rejected before they are copied."""

import pytest

from windlass.apimachinery.report import Report
from windlass.apimachinery.structural.structure import EMBEDDED, compile_structure, fit
from windlass.errors import TooLargeError

TOO_LARGE = "the defaults of its schema add more than 1572864 bytes"
TEXT = {"type": "string", "default": "x" * 10_000}
WITH_TEXT = {"type": "object", "properties": {"text": TEXT}}


def list_of(item, **more):
    return {"type": "array", "items": item, **more}


def definition(custom, spec):
    return custom.definition(schema={"type": "object", "properties": {"spec": spec}})


def resource(custom, spec):
    return {**custom.certificate(), "spec": spec}


@pytest.mark.parametrize(
    ("schema", "spec_of"),
    [
        (list_of(WITH_TEXT), lambda count: [{}] * count),
        (list_of(TEXT), lambda count: [None] * count),
        ({"type": "object", "additionalProperties": TEXT}, lambda count: dict.fromkeys(map(str, range(count)))),
    ],
    ids=["fields", "items", "values"],
)
async def test_the_defaults_of_a_custom_resource_are_limited(api, custom, schema, spec_of):
    await custom.declare(definition(custom, schema))
    answer = await api.call("POST", custom.collection, resource(custom, spec_of(160)))
    assert answer.status == 413
    assert TOO_LARGE in answer.json["message"]
    created = await api.ok("POST", custom.collection, resource(custom, spec_of(90)))
    assert len(created["spec"]) == 90


async def test_a_definition_whose_defaults_multiply_each_other_is_invalid(api, custom):
    schema = WITH_TEXT
    for _ in range(6):
        schema = {"type": "object", "properties": {"more": list_of(schema, default=[{}] * 30)}}
    answer = await api.call("POST", custom.definitions, definition(custom, schema))
    assert answer.status == 422
    assert "the defaults within other defaults add more than" in answer.json["message"]


async def test_a_stored_object_is_read_without_new_defaults_that_are_too_large(api, custom):
    await custom.declare(definition(custom, list_of({"type": "object"})))
    await api.ok("POST", custom.collection, resource(custom, [{}] * 160))
    path = f"{custom.definitions}/certificates.certs.example.org"
    step = {"op": "add", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/items", "value": WITH_TEXT}
    await api.patch(path, [step], "json-patch")
    await api.get(path)
    assert (await api.get(f"{custom.collection}/web"))["spec"] == [{}] * 160
    await api.ok("DELETE", f"{custom.collection}/web")


@pytest.mark.long
@pytest.mark.parametrize("containers", [[{}] * 20_000, [{"ports": [{}] * 1000}] * 60], ids=["flat", "nested"])
async def test_built_in_defaults_are_limited(api, containers):
    pod = {"metadata": {"name": "web"}, "spec": {"containers": containers}}
    answer = await api.call("POST", "/api/v1/namespaces/default/pods", pod)
    assert answer.status == 413
    assert TOO_LARGE in answer.json["message"]


@pytest.mark.long
async def test_the_defaults_of_nested_lists_count_once(api):
    pod = {"metadata": {"name": "web"}, "spec": {"containers": [{"ports": [{}] * 100}] * 300}}
    assert (await api.call("POST", "/api/v1/namespaces/default/pods", pod)).status == 422


def test_only_the_missing_metadata_of_an_embedded_object_counts():
    metadata = {"type": "object", "properties": {"generateName": TEXT}}
    structure = compile_structure(list_of({"type": "object", EMBEDDED: True, "properties": {"metadata": metadata}}))
    named = [{"metadata": {"generateName": "a"}}] * 160
    assert fit(structure, named, Report(""), None) == named
    with pytest.raises(TooLargeError, match=TOO_LARGE):
        fit(structure, [{"metadata": {}}] * 160, Report(""), None)
