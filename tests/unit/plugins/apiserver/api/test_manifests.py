"""The manifests endpoint: whole files applied and deleted with the caller's own rights."""

import asyncio
import json

import pytest

from windlass.api.config import ApiConfig
from windlass_api.manifests import body
from windlass_api.manifests.applier import Applier

URL = "/apis/windlass.dev/v1/manifests"
CURL = {"content-type": "application/x-www-form-urlencoded"}
RBAC = "rbac.authorization.k8s.io"

NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
CRD = """\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties: {size: {type: integer, maximum: 9}}
            x-kubernetes-validations: [{rule: self.size != 7, message: unlucky}]
"""
POD = """\
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
  - name: main
    image: busybox:local
"""


def config_map(name="one", namespace="", value="a"):
    metadata = json.dumps({"name": name} | ({"namespace": namespace} if namespace else {}))
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata: {metadata}\ndata: {{key: {value}}}\n"


def widget(size=1):
    return f"apiVersion: example.org/v1\nkind: Widget\nmetadata: {{name: w, namespace: shop}}\nspec: {{size: {size}}}\n"


async def send(api, *documents, query="", method="POST", headers=CURL, **who):
    return await api.call(method, f"{URL}?{query}", "---\n".join(documents).encode(), headers=headers, **who)


def actions(answer):
    return [(result["kind"], result["action"]) for result in answer.json["results"]]


async def config_maps(api, namespace="default"):
    items = (await api.get(f"/api/v1/namespaces/{namespace}/configmaps"))["items"]
    return {item["metadata"]["name"]: item["data"]["key"] for item in items}


async def allow(api, user, verbs, resource, group=""):
    rules = [{"apiGroups": [group], "resources": [resource], "verbs": verbs}]
    await api.ok("POST", f"/apis/{RBAC}/v1/clusterroles", {"metadata": {"name": user}, "rules": rules})
    binding = {
        "metadata": {"name": user},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": user},
        "subjects": [{"apiGroup": RBAC, "kind": "User", "name": user}],
    }
    await api.ok("POST", f"/apis/{RBAC}/v1/clusterrolebindings", binding)
    await api.get(f"/apis/{RBAC}/v1/clusterrolebindings/{user}")


async def test_namespaces_and_crds_are_applied_first_and_deleted_last(api):
    documents = (widget(), config_map(namespace="shop"), CRD, NAMESPACE)
    order = ["Namespace", "CustomResourceDefinition", "Widget", "ConfigMap"]
    applied = await send(api, *documents)
    assert (applied.status, actions(applied)) == (200, [(kind, "created") for kind in order])
    assert (await api.get("/apis/example.org/v1/namespaces/shop/widgets/w"))["spec"] == {"size": 1}
    deleted = await send(api, *documents, method="DELETE")
    assert (deleted.status, actions(deleted)) == (200, [(kind, "deleted") for kind in reversed(order)])
    assert await config_maps(api, "shop") == {}


async def test_reports_created_unchanged_and_configured(api):
    await send(api, config_map("same"), config_map("changed"))
    documents = (config_map("new"), config_map("same"), config_map("changed", value="b"))
    for query in ("dryRun=All", ""):
        assert await config_maps(api) == {"same": "a", "changed": "a"}
        answer = await send(api, *documents, query=query)
        assert [action for _, action in actions(answer)] == ["created", "unchanged", "configured"]
    assert await config_maps(api) == {"new": "a", "same": "a", "changed": "b"}


async def test_include_object_returns_what_a_dry_run_would_store(api):
    assert "object" not in (await send(api, config_map())).json["results"][0]
    answer = await send(api, config_map(value="b"), query="dryRun=All&includeObject=true")
    assert answer.json["results"][0]["object"]["data"] == {"key": "b"}
    assert await config_maps(api) == {"one": "a"}


async def test_deleting_what_does_not_exist_succeeds(api):
    answer = await send(api, CRD, widget(), config_map(), method="DELETE")
    assert (answer.status, {action for _, action in actions(answer)}) == (200, {"absent"})
    assert (await send(api, widget(), method="DELETE")).status == 400


async def test_a_syntax_error_applies_nothing(api):
    answer = await send(api, config_map(), "kind: Pod\n  name: x: y\n")
    assert answer.status == 400
    assert answer.json["message"].startswith("document 2, line 7 column 7: invalid YAML")
    assert await config_maps(api) == {}


@pytest.mark.parametrize(
    ("old", "new", "code", "line"),
    [
        ("name: main", "name: Main", 422, 12),
        ("image:", "imag:", 400, 13),
        ("busybox:local", "[1]", 400, 13),
        ("kind: Pod", "kind: Pot", 400, 7),
        ("apiVersion: v1", "apiVersion: apps/v9", 400, 6),
        ("name: web", "name: web/status", 400, 9),
    ],
)
async def test_a_failed_object_names_its_line_and_stops_the_others(api, old, new, code, line):
    answer = await send(api, config_map("before"), POD.replace(old, new), config_map("after"))
    failed = answer.json["results"][1]
    assert (answer.status, failed["action"], failed["document"], failed["line"]) == (code, "failed", 2, line)
    assert answer.json["message"] == f"1 of 3 objects failed; document 2, line {line}: {failed['error']['message']}"
    assert [action for _, action in actions(answer)] == ["skipped", "failed", "skipped"]
    assert await config_maps(api) == {}


async def test_the_caller_gains_no_rights(api):
    await allow(api, "eve", ["create", "patch"], "configmaps")
    as_eve = ({"user": "eve", "groups": ()}, {"headers": {"impersonate-user": "eve"}})
    for number, who in enumerate(as_eve):
        answer = await send(api, config_map(f"map{number}"), POD, **who)
        assert (answer.status, actions(answer)) == (403, [("ConfigMap", "skipped"), ("Pod", "failed")])
        assert 'User "eve" cannot patch resource "pods"' in answer.json["message"]
        assert (await send(api, config_map(f"map{number}"), **who)).status == 200
        assert (await send(api, config_map(f"map{number}"), method="DELETE", **who)).status == 403
    assert (await send(api, config_map(), user="")).status == 401
    assert set(await config_maps(api)) == {"map0", "map1"}


async def test_admission_runs_and_its_warnings_are_reported(api):
    def namespace(mode):
        return NAMESPACE.replace("}", f", labels: {{pod-security.kubernetes.io/{mode}: restricted}}}}")

    warned = await send(api, namespace("warn"), POD, query="namespace=shop")
    assert 'would violate PodSecurity "restricted:latest"' in warned.json["results"][1]["warnings"][0]
    denied = await send(api, namespace("enforce"), POD.replace("web", "other"), query="namespace=shop")
    assert denied.status == 403


async def test_namespace_parameters(api):
    cluster_scoped = NAMESPACE.replace("}", ", namespace: ignored}")
    documents = (cluster_scoped, config_map("bare"), config_map("own", "default"))
    strict = await send(api, *documents, query="namespace=shop")
    assert [action for _, action in actions(strict)] == ["skipped", "skipped", "failed"]
    assert (await send(api, *documents, query="defaultNamespace=shop")).status == 200
    assert (set(await config_maps(api, "shop")), set(await config_maps(api))) == ({"bare"}, {"own"})


async def test_fields_of_another_manager_need_force(api):
    await send(api, config_map(), query="fieldManager=other")
    assert (await send(api, config_map(value="b"))).status == 409
    assert (await send(api, config_map(value="b"), query="force=true")).status == 200
    assert await config_maps(api) == {"one": "b"}


async def test_field_validation_applies_to_repeated_keys(api):
    repeated = config_map(value="a, key: b")
    assert (await send(api, repeated, query="fieldValidation=Strict")).status == 400
    assert (await send(api, repeated)).json["results"][0]["warnings"] == ['duplicate field "data.key"']
    assert "warnings" not in (await send(api, repeated, query="fieldValidation=Ignore")).json["results"][0]


async def test_dry_run_accepts_objects_whose_dependencies_it_would_create(api):
    account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: robot}\n"
    priority = "apiVersion: scheduling.k8s.io/v1\nkind: PriorityClass\nmetadata: {name: high}\nvalue: 9\n"
    runtime = "apiVersion: node.k8s.io/v1\nkind: RuntimeClass\nmetadata: {name: safe}\nhandler: runsc\n"
    uses = ("serviceAccountName: robot", "priorityClassName: high", "runtimeClassName: safe")
    dependents = (config_map(namespace="shop"), widget(), *(f"{POD}  {use}\n" for use in uses))
    revision = (await api.get("/api/v1/namespaces"))["metadata"]["resourceVersion"]
    answer = await send(api, NAMESPACE, CRD, account, priority, runtime, *dependents, query="dryRun=All")
    assert (answer.status, {action for _, action in actions(answer)}) == (200, {"created"}), answer.json
    assert all("not fully checked" in result["warnings"][0] for result in answer.json["results"][5:])
    assert (await api.get("/api/v1/namespaces"))["metadata"]["resourceVersion"] == revision


@pytest.mark.parametrize(
    ("document", "code", "text"),
    [
        (widget(10), 422, "spec.size"),
        (widget(7), 422, "unlucky"),
        (widget().replace("size", "sise"), 422, "not declared"),
        (config_map("Bad_Name", "shop"), 422, "metadata.name"),
        (config_map(namespace="other"), 404, 'namespaces "other" not found'),
    ],
)
async def test_dry_run_still_rejects_invalid_dependents(api, document, code, text):
    answer = await send(api, NAMESPACE, CRD, document, query="dryRun=All")
    assert (answer.status, text in answer.json["message"]) == (code, True), answer.json


async def test_dry_run_validates_against_the_updated_crd(api):
    await send(api, NAMESPACE, CRD, widget())
    wider = CRD.replace("maximum: 9", "maximum: 20")
    answer = await send(api, wider, widget(20), query="dryRun=All")
    assert (answer.status, actions(answer)[1]) == (200, ("Widget", "configured"))
    assert (await send(api, wider, widget(21), query="dryRun=All")).status == 422


async def test_an_exported_object_can_be_restored_but_does_not_overwrite_newer_changes(api):
    await send(api, config_map())
    exported = json.dumps(await api.get("/api/v1/namespaces/default/configmaps/one"))
    await send(api, config_map(value="b"))
    assert (await send(api, exported)).status == 409
    await send(api, exported, method="DELETE")
    assert actions(await send(api, exported)) == [("ConfigMap", "created")]
    assert await config_maps(api) == {"one": "a"}


async def test_dry_run_authorizes_custom_resources_of_a_new_crd(api):
    await allow(api, "eve", ["create", "patch"], "customresourcedefinitions", "apiextensions.k8s.io")
    answer = await send(api, CRD, widget(), query="dryRun=All", user="eve", groups=())
    assert (answer.status, actions(answer)[1]) == (403, ("Widget", "failed"))


async def test_a_dry_run_checks_a_custom_resource_against_its_own_version(api):
    schema = "schema: {openAPIV3Schema: {type: object}}"
    others = f"  - {{name: v2, served: true, storage: false, {schema}}}\n"
    others += f"  - {{name: v3, served: false, storage: false, {schema}}}\n"
    documents = (CRD + others, NAMESPACE, *(widget().replace("/v1", version) for version in ("/v1", "/v2", "/v3")))
    results = (await send(api, *documents, query="dryRun=All")).json["results"][2:]
    assert [result.get("error", {}).get("code") for result in results] == [None, 422, 400]
    assert 'no kind "Widget"' in results[2]["error"]["message"]


async def test_a_dry_run_reports_that_custom_resources_are_turned_off(api, monkeypatch):
    monkeypatch.setattr(type(api.server.registries.sources), "declared_by", lambda *_: [])
    answer = await send(api, CRD, NAMESPACE, widget(), query="dryRun=All")
    assert "custom resources are turned off" in answer.json["message"]


async def test_only_a_crd_defines_a_kind(api):
    lookalike = CRD.replace("apiextensions.k8s.io/v1", "v1").replace("CustomResourceDefinition", "ConfigMap")
    answer = await send(api, lookalike, widget(), method="DELETE")
    assert actions(answer) == [("Widget", "failed"), ("ConfigMap", "absent")]


async def test_curl_without_data_binary_gets_a_hint(api):
    answer = await send(api, config_map().replace("\n", ""))
    assert (answer.status, "--data-binary" in answer.json["message"]) == (400, True)


@pytest.mark.parametrize("config", [ApiConfig(max_body_bytes=1000)])
async def test_size_limits(api, monkeypatch):
    monkeypatch.setattr(body, "MAX_OBJECTS", 2)
    assert (await send(api, config_map(value="a" * 3000))).status == 413
    assert (await send(api, *(config_map(name) for name in "abc"))).status == 413
    assert await config_maps(api) == {}


async def test_a_check_that_runs_out_of_time_changes_nothing(api, monkeypatch):
    monkeypatch.setattr("windlass_api.releases.submission.CHECK_SECONDS", 0)
    answer = await send(api, config_map())
    assert (answer.status, "nothing was changed" in answer.json["message"]) == (504, True)
    assert await config_maps(api) == {}


@pytest.mark.parametrize("config", [ApiConfig(request_timeout_seconds=0.5)])
@pytest.mark.parametrize(("factor", "status", "stored"), [(120, 200, {"one"}), (0, 504, set())])
async def test_parsing_has_its_own_time_limit(api, monkeypatch, factor, status, stored):
    async def slowly(function, *arguments):
        await asyncio.sleep(0.6)
        return function(*arguments)

    monkeypatch.setattr("windlass_api.releases.handler.offload", slowly)
    monkeypatch.setattr("windlass_api.releases.handler.PARSE_TIMEOUT_FACTOR", factor)
    assert (await send(api, config_map())).status == status
    assert set(await config_maps(api)) == stored


@pytest.mark.parametrize("config", [ApiConfig(request_timeout_seconds=0.5)])
async def test_the_request_timeout_does_not_cut_an_apply(api, monkeypatch):
    apply = Applier.apply

    async def slowly(*arguments):
        await asyncio.sleep(0.1)
        await apply(*arguments)

    monkeypatch.setattr(Applier, "apply", slowly)
    assert (await send(api, *map(config_map, "abcd"))).status == 200
    assert set(await config_maps(api)) == set("abcd")


@pytest.mark.parametrize(
    ("content_type", "disposition", "code", "text"),
    [
        ("multipart/form-data; boundary=b", 'filename="café.yaml"'.encode(), 200, '"file": "café.yaml"'),
        ("multipart/form-data; boundary=b", 'filename="café.yaml"'.encode("latin-1"), 400, "invalid multipart body"),
        ("multipart/form-data; boundary=other", b'name="file"', 400, "invalid multipart body"),
        ("multipart/form-data", b'name="file"', 400, "invalid multipart body"),
    ],
)
async def test_multipart_bodies(api, content_type, disposition, code, text):
    form = b"--b\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n--b--\r\n" % (disposition, config_map().encode())
    answer = await api.call("POST", URL, form, headers={"content-type": content_type})
    assert (answer.status, text in answer.body.decode()) == (code, True), answer
