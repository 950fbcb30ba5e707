"""The manifests endpoint authorizes a user before a manifest format sees the files."""

from types import SimpleNamespace

import pytest

from tests.unit.plugins.apiserver.api.test_manifests import NAMESPACE, RBAC, allow, config_map, send
from windlass.plugin.formats import Conversion
from windlass.plugin.interfaces.authn import Decision
from windlass_api.releases import handler

EVE = {"user": "eve", "groups": ()}


class Format:
    """Converts any file to a ConfigMap in the namespace `shop`."""

    def __init__(self):
        self.options, self.calls = {}, 0
        self.fields = {}

    def claims(self, _name, _content):
        self.calls += 1
        return True

    async def convert(self, request):
        objects = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "converted"}, **self.fields}]
        return Conversion(objects, namespace=request.namespace or "shop", apply_set="converted")


@pytest.fixture
def converter(monkeypatch):
    made, original = Format(), handler.ManifestsHandler
    monkeypatch.setattr(handler, "ManifestsHandler", lambda server, _formats: original(server, {"test": made}))
    return made


async def bind(api, role):
    reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": role}
    subjects = [{"apiGroup": RBAC, "kind": "User", "name": "eve"}]
    binding = {"metadata": {"name": role}, "roleRef": reference, "subjects": subjects}
    await send(api, NAMESPACE)
    await api.ok("POST", f"/apis/{RBAC}/v1/namespaces/shop/rolebindings", binding)
    await api.get(f"/apis/{RBAC}/v1/namespaces/shop/rolebindings")


@pytest.mark.parametrize("method", ["POST", "DELETE"])
async def test_a_user_who_can_change_nothing_is_rejected_before_the_conversion(converter, api, method):
    await allow(api, "eve", ["get", "list"], "configmaps")
    await bind(api, "missing")
    answer = await send(api, "anything", method=method, query="dryRun=All", **EVE)
    assert (answer.status, "in any namespace" in answer.json["message"], converter.calls) == (403, True, 0)
    assert "results" in (await send(api, config_map(), method=method, **EVE)).json


async def test_a_role_in_the_namespace_of_the_result_is_enough(converter, api):
    await allow(api, "writer", ["create", "patch"], "configmaps")
    await bind(api, "writer")
    assert (await send(api, "anything", query="namespace=default", **EVE)).status == 403
    assert converter.calls == 0
    for query in ("", "defaultNamespace=default", "namespace=shop"):
        assert (await send(api, "anything", query=query, **EVE)).status == 200


async def test_an_error_in_a_converted_object_cites_no_line(converter, api):
    converter.fields = {"dta": {}}
    await send(api, NAMESPACE)
    response = (await send(api, "anything")).json
    (result,) = response["results"]
    assert "line" not in result
    assert "data" in result["hint"]
    assert "line" not in result["hint"]
    assert 'ConfigMap "converted": ' in response["message"]


async def test_a_role_for_any_resource_is_enough(converter, api):
    await allow(api, "eve", ["patch"], "widgets", "example.org")
    assert "results" in (await send(api, "anything", **EVE)).json
    assert converter.calls == 1


async def test_an_authorizer_that_cannot_list_its_rules_is_queried(converter, api, monkeypatch):
    def authorize(attributes, _reader):
        return Decision((attributes.user.name, attributes.namespace) == ("eve", "shop") or None)

    await send(api, NAMESPACE)
    chain = api.server.backend.access
    monkeypatch.setattr(chain, "_authorizers", (*chain._authorizers, SimpleNamespace(authorize=authorize)))
    assert ((await send(api, "anything", user="mallory", groups=())).status, converter.calls) == (403, 0)
    assert (await send(api, "anything", **EVE)).status == 200


@pytest.mark.usefixtures("converter")
async def test_files_with_one_name_are_not_converted_as_one(api):
    part = '--cut\r\nContent-Disposition: form-data; name="file"; filename="same"\r\n\r\nanything\r\n'
    answer = await send(api, f"{part}{part}--cut--\r\n", headers={"content-type": "multipart/form-data; boundary=cut"})
    assert (answer.status, "the same name" in answer.json["message"]) == (400, True)


@pytest.mark.usefixtures("converter")
async def test_a_deleted_file_stands_for_its_whole_set(api):
    await send(api, NAMESPACE)
    await send(api, "anything")
    await send(api, config_map("converted"), config_map("earlier"), query="applySet=converted&namespace=shop")
    answer = await send(api, "anything", method="DELETE")
    assert [(result["name"], result["action"]) for result in answer.json["results"]] == [
        ("converted", "deleted"),
        ("earlier", "deleted"),
    ]
