"""A Namespace that only adds labels."""

import json

import pytest

from tests.unit.plugins.apiserver.api.test_manifest_access import EVE, bind
from tests.unit.plugins.apiserver.api.test_manifests import send

PATH = "/api/v1/namespaces/shop"


def namespace(*labels, reported=""):
    metadata = {"name": "shop", "labels": dict.fromkeys(labels, "true")}
    if reported is not None:
        metadata["annotations"] = {"windlass.dev/adds-labels": reported}
    return json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})


@pytest.mark.parametrize(("reported", "expected"), [("", {"a", "b"}), (None, {"b"})])
async def test_the_labels_of_another_project_stay(api, reported, expected):
    for label in "ab":
        await send(api, namespace(label, reported=reported), query=f"applySet={label}")
    assert (await api.get(PATH))["metadata"]["labels"].keys() & {"a", "b"} == expected


async def test_the_label_of_another_manager_is_not_adopted(api):
    await send(api, namespace("a", reported=None), query="fieldManager=other")
    await send(api, namespace("b"))
    await send(api, namespace("c", reported=None), query="fieldManager=other")
    assert (await api.get(PATH))["metadata"]["labels"].keys() & {"a", "b"} == {"b"}


async def test_a_user_who_may_not_add_them_is_told_what_to_ask_for(api):
    await bind(api, "edit")
    await send(api, namespace("has"))
    (result,) = (await send(api, namespace("has", "lacks", "quiet", reported="has lacks"), **EVE)).json["results"]
    assert result["action"] == "unchanged"
    assert result["warnings"][0].endswith("`windlass label namespace shop lacks=true`")
    assert "lacks" not in (await api.get(PATH))["metadata"]["labels"]
    (result,) = (await send(api, namespace("lacks", reported=None), **EVE)).json["results"]
    assert result["action"] == "failed"
