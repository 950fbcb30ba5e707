"""Which objects belong to which files: what was created or only configured, and by which application."""

import hashlib
import json
from unittest.mock import AsyncMock

import pytest

from tests.unit.plugins.apiserver.api.test_manifest_pruning import (
    ANCHOR,
    APP,
    CLAIM_SPEC,
    MAPS,
    PRUNE,
    exists,
    manifest,
    owned_by,
    submit,
    workload,
)
from tests.unit.plugins.apiserver.api.test_manifests import CRD, NAMESPACE, allow, config_map, send
from windlass import Resource
from windlass.errors import ConflictError, ErrorDetails, FieldError, UnavailableError
from windlass_api.manifests.applyset import APPLICATION, CREATED, MARK, PART_OF, ApplySet, Identity
from windlass_api.manifests.creation import creation_record
from windlass_api.manifests.declared import LAST_APPLIED, is_fully_declared
from windlass_api.manifests.members import Member
from windlass_api.manifests.subrequests import Subrequests

CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SERVICES = "/api/v1/namespaces/default/services"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
EVERYTHING = f"{PRUNE}&deleteData=true"
CLAIM = manifest("v1", "PersistentVolumeClaim", "data", spec=CLAIM_SPEC)
OURS = {"labels": {"ours": "yes"}}


def web(name="web", **metadata):
    return workload("Deployment", name, metadata=metadata)


async def labels(api, path):
    return (await api.get(path))["metadata"].get("labels", {})


async def warnings(api, *documents, query=PRUNE):
    answer = await send(api, *documents, query=query)
    assert answer.status == 200, answer.json
    return "\n".join(warning for result in answer.json["results"] for warning in result.get("warnings", ()))


async def rejection(api, *documents, query=PRUNE, **options):
    """Return the message of a request that is rejected without a write."""
    before = (await api.get(MAPS))["metadata"]["resourceVersion"]
    answer = await send(api, *documents, query=query, **options)
    assert (answer.status, (await api.get(MAPS))["metadata"]["resourceVersion"]) == (409, before), answer
    return answer.json["message"]


async def apply_as_0_3_0(api, collection, document, name="app"):
    """Store an object as that release did, whether it created the object or adopted it."""
    obj, set_id = json.loads(document), ApplySet(name, "default").id
    namespace = collection.partition("/namespaces/")[2].partition("/")[0]
    identity = (obj["apiVersion"].rpartition("/")[0], obj["kind"], namespace, obj["metadata"]["name"])
    mark = hashlib.sha256("/".join((set_id, *identity)).encode()).hexdigest()[:12]
    obj["metadata"]["labels"] = {**obj["metadata"].get("labels", {}), PART_OF: set_id, MARK: mark}
    path = f"{collection}/{obj['metadata']['name']}?fieldManager=windlass-apply"
    await api.ok("PATCH", path, obj, headers={"content-type": "application/apply-patch+yaml"})


def old_map(name, value="a", **metadata):
    return manifest("v1", "ConfigMap", name, metadata, data={"key": value})


@pytest.fixture
def intercept(monkeypatch):
    """Call a coroutine function before each subrequest."""

    def install(before):
        async def send_after(self, request, *scope_keys):
            await before(request)
            return await original(self, request, *scope_keys)

        monkeypatch.setattr(Subrequests, "send", send_after)

    original = Subrequests.send
    return install


def failing(matches):
    async def before(request):
        if matches(request):
            raise UnavailableError("the store is unavailable")

    return before


async def test_what_was_only_configured_is_released(api):
    existing = {
        "/api/v1/nodes": manifest("v1", "Node", "found"),
        "/api/v1/namespaces": manifest("v1", "Namespace", "found"),
        ACCOUNTS: manifest("v1", "ServiceAccount", "found"),
        CLAIMS: manifest("v1", "PersistentVolumeClaim", "found", spec=CLAIM_SPEC),
        MAPS: old_map("found"),
    }
    for collection, document in existing.items():
        await api.ok("POST", collection, json.loads(document))
    await send(api, CRD, query="fieldManager=installer")
    paths = [*(f"{collection}/found" for collection in existing), f"{CRDS}/widgets.example.org"]
    before = [await api.get(path) for path in paths]
    files = [manifest(obj["apiVersion"], obj["kind"], obj["metadata"]["name"], OURS) for obj in before]
    assert (await warnings(api, ANCHOR, *files)).count("it existed before") == 5
    assert await warnings(api, ANCHOR, *files, query=f"{PRUNE}&force=true&takeOver=true") == ""
    released = {"found": "kept", "widgets.example.org": "kept"}
    assert await submit(api, ANCHOR, query=f"{EVERYTHING}&dryRun=All") == released
    assert all(["ours" in await labels(api, path) for path in paths])
    assert await submit(api, ANCHOR, query=EVERYTHING) == released
    for path, obj in zip(paths, before, strict=True):
        after = await api.get(path)
        assert await labels(api, path) == obj["metadata"].get("labels", {})
        assert [after.get(key) for key in ("spec", "data")] == [obj.get(key) for key in ("spec", "data")]
    assert await submit(api, ANCHOR, query=EVERYTHING) == {}


async def test_fields_that_an_object_needs_are_not_released(api):
    await api.ok("POST", DEPLOYMENTS, json.loads(web()))
    await submit(api, ANCHOR, web().replace('"app", "env', '"newer", "env'), query=f"{APP}&force=true")
    answer = await send(api, ANCHOR, query=PRUNE)
    assert "would be invalid without them" in answer.json["results"][1]["hint"]
    assert await labels(api, f"{DEPLOYMENTS}/web") == {}


@pytest.mark.parametrize("others", ["", "applySet=other"])
async def test_fields_that_other_files_have_set_since_are_not_released(api, others):
    await api.ok("POST", MAPS, {"metadata": {"name": "found"}})
    await submit(api, ANCHOR, config_map("found"), query=APP)
    await submit(api, config_map("found", value="b"), query=others)
    assert await submit(api, ANCHOR) == {}
    await submit(api, ANCHOR, config_map("found", value="b"))
    await submit(api, ANCHOR)
    assert await exists(api, "found")


async def test_another_managers_set_keeps_what_it_has_configured(api):
    await api.ok("POST", MAPS, {"metadata": {"name": "found"}})
    await submit(api, ANCHOR, config_map("found"), query=APP)
    await submit(api, manifest("v1", "ConfigMap", "found", OURS), query="applySet=other&fieldManager=other")
    assert await submit(api, ANCHOR) == {"found": "kept"}
    assert await labels(api, f"{MAPS}/found") == {"ours": "yes"}


async def test_only_created_releases_what_the_files_only_configured(api):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "found"}})
    files = (ANCHOR, manifest("v1", "Node", "found", OURS))
    await submit(api, *files, query=APP)
    for query in (f"{APP}&dryRun=All", APP, ""):
        assert (await deleted(api, *files, query=query))["found"] == "kept"
        assert ("ours" in await labels(api, "/api/v1/nodes/found")) == ("dryRun" in query)
    assert not await exists(api, "anchor")
    await submit(api, *files, query="takeOver=true", method="DELETE")
    assert (await api.call("GET", "/api/v1/nodes/found")).status == 404


async def deleted(api, *documents, query=APP):
    answer = await send(api, *documents, query=f"{query}&onlyCreated=true", method="DELETE")
    assert answer.status == 200, answer.json
    return {result["name"]: result["action"] for result in answer.json["results"]}


@pytest.mark.parametrize("others", [APP, "applySet=other"])
async def test_only_created_keeps_what_others_created(api, others):
    await submit(api, web("other"), config_map("common"), query=others)
    await submit(api, web(), config_map("common"), query=APP)
    await api.ok("POST", MAPS, json.loads(old_map("manual")))
    await submit(api, old_map("unrecorded"), query="")
    files = (web(), config_map("common"), old_map("manual"), old_map("unrecorded"))
    expected = {"web": "deleted", "common": "kept", "manual": "kept", "unrecorded": "deleted"}
    assert await deleted(api, *files, query=f"{APP}&dryRun=All") == expected
    assert set((await deleted(api, *files, query=f"{APP}&dryRun=All&takeOver=true")).values()) == {"deleted"}
    assert set((await deleted(api, *files, query="applySet=elsewhere&dryRun=All")).values()) == {"deleted"}
    assert await deleted(api, *files) == expected
    assert await exists(api, "common")


@pytest.mark.parametrize("others", [APP, "applySet=other"])
async def test_deleting_files_keeps_a_shared_namespace(api, others):
    ours, theirs = web(namespace="shop"), web("other", namespace="shop")
    await submit(api, NAMESPACE, ours, query=APP)
    assert (await deleted(api, NAMESPACE, ours, query="applySet=elsewhere&dryRun=All"))["shop"] == "deleted"
    await submit(api, NAMESPACE, theirs, query=others)
    assert await deleted(api, NAMESPACE, query="applySet=namespace&dryRun=All") == {"shop": "deleted"}
    results = (await send(api, NAMESPACE, ours, query=APP, method="DELETE")).json["results"]
    assert {result["name"]: result["action"] for result in results} == {"shop": "kept", "web": "deleted"}


async def test_deleting_files_deletes_what_they_declare_in_full(api):
    service = manifest("v1", "Service", "port", spec={"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]})
    await api.ok("POST", SERVICES, json.loads(service))
    await api.ok("POST", DEPLOYMENTS, json.loads(web()))
    await api.ok("POST", MAPS, json.loads(old_map("manual")))
    await submit(api, config_map("common"), query="applySet=other")
    files = (service, web(), config_map("common"), config_map("own"))
    await submit(api, *files, query=APP)
    results = (await send(api, *files, old_map("manual"), query=APP, method="DELETE")).json["results"]
    assert [result["action"] for result in results] == ["deleted"] * 5
    assert [result["name"] for result in results if "--only-created" not in str(result.get("warnings"))] == ["own"]
    assert (await api.get(DEPLOYMENTS))["items"] == []


async def test_deleting_files_keeps_what_holds_more_than_they_declare(api):
    ports = {"ports": [{"port": 80}]}
    existing = {
        "/api/v1/nodes": manifest("v1", "Node", "node"),
        "/api/v1/namespaces": manifest("v1", "Namespace", "shop"),
        CLAIMS: CLAIM,
        ACCOUNTS: manifest("v1", "ServiceAccount", "default"),
        DEPLOYMENTS: web(),
        MAPS: old_map("map"),
        SERVICES: manifest("v1", "Service", "port", spec=ports | {"selector": {"app": "web"}}),
        "/api/v1/namespaces/shop/resourcequotas": manifest(
            "v1", "ResourceQuota", "quota", spec={"hard": {"pods": "1"}}
        ),
    }
    for collection, document in existing.items():
        await api.ok("POST", collection, json.loads(document))
    files = [
        manifest("v1", "Node", "node", OURS),
        NAMESPACE,
        CLAIM,
        manifest("v1", "ServiceAccount", "default", imagePullSecrets=[{"name": "login"}]),
        manifest("apps/v1", "Deployment", "web", spec={"minReadySeconds": 5}),
        manifest("v1", "ConfigMap", "map", data={"more": "b"}),
        manifest("v1", "Service", "port", spec=ports),
        manifest("v1", "ResourceQuota", "quota", {"namespace": "shop", **OURS}),
    ]
    await submit(api, *files, query=APP)
    for result in (await send(api, *files, query=APP, method="DELETE")).json["results"]:
        assert result["action"] == "kept", result
        assert "--take-over" in result["warnings"][0]
    results = (await send(api, *files, query=f"{APP}&takeOver=true", method="DELETE")).json["results"]
    assert [result["action"] for result in results] == ["deleted"] * len(files)


@pytest.mark.parametrize(("last_applied", "expected"), [('{"spec": {"size": 1}}', True), ("", False), ("[]", False)])
async def test_a_custom_resources_other_field_must_be_a_known_default(last_applied, expected):
    stored = {"metadata": {"annotations": {LAST_APPLIED: last_applied}}, "spec": {"size": 1, "colour": "red"}}
    resource = Resource("example.org", "v1", "widgets", namespaced=True)
    member = Member(Identity("example.org", "Widget", "default", "one"), resource, stored)
    assert await is_fully_declared(AsyncMock(), member, {"metadata": {}, "spec": {"size": 1}}) is expected


async def test_deleting_files_needs_no_permission_to_read(api):
    await submit(api, ANCHOR, query=APP)
    await allow(api, "eve", ["delete"], "configmaps")
    await submit(api, ANCHOR, query=APP, method="DELETE", user="eve", groups=())
    assert not await exists(api, "anchor")


@pytest.mark.parametrize("with_managed_fields", [True, False])
@pytest.mark.parametrize("is_applied_again", [True, False])
async def test_an_object_that_somebody_has_recreated_is_not_deleted(api, with_managed_fields, is_applied_again):
    await submit(api, ANCHOR, config_map("again"))
    export = await api.get(f"{MAPS}/again")
    await api.ok("DELETE", f"{MAPS}/again")
    kept = ("name", "labels", "managedFields") if with_managed_fields else ("name", "labels")
    await api.ok("POST", MAPS, export | {"metadata": {key: export["metadata"][key] for key in kept}})
    if is_applied_again:
        await submit(api, ANCHOR, config_map("again"))
    assert await submit(api, ANCHOR) == {"again": "kept"}
    assert ((await api.get(f"{MAPS}/again"))["data"], await labels(api, f"{MAPS}/again")) == ({"key": "a"}, {})


async def test_an_object_that_appears_during_the_apply_is_not_deleted(api, intercept):
    async def create_first(request):
        if request.method == "PATCH" and request.path.endswith("/raced") and not await exists(api, "raced"):
            await api.ok("POST", MAPS, {"metadata": {"name": "raced"}})

    intercept(create_first)
    await submit(api, ANCHOR, config_map("raced"))
    assert await submit(api, ANCHOR) == {"raced": "kept"}


async def test_a_new_object_gets_its_record_in_the_same_write(api, intercept):
    intercept(failing(lambda request: CREATED.encode() in (request.body or b"")))
    await submit(api, ANCHOR, query=APP)
    stored = await api.get(f"{MAPS}/anchor")
    assert stored["metadata"]["labels"][CREATED] == creation_record(stored)
    await submit(api, config_map("anchor", value="changed"), query=APP)
    assert (await labels(api, f"{MAPS}/anchor"))[CREATED] == creation_record(stored)


async def test_a_missing_record_is_added_by_the_next_apply(api, intercept, monkeypatch):
    monkeypatch.setattr("windlass_api.manifests.writing.creation_labels", None)
    intercept(failing(lambda request: CREATED.encode() in (request.body or b"")))
    await submit(api, ANCHOR, config_map("old"), query=APP)
    assert CREATED not in await labels(api, f"{MAPS}/anchor")
    intercept(failing(lambda _request: False))
    assert await submit(api, ANCHOR) == {"old": "pruned"}
    assert CREATED in await labels(api, f"{MAPS}/anchor")


async def test_an_unchanged_apply_writes_each_object_once_and_changes_nothing(api, intercept):
    async def note(request):
        methods.append(request.method)

    methods = []
    await submit(api, ANCHOR, web(), query=APP)
    before = await api.get(DEPLOYMENTS)
    intercept(note)
    assert await warnings(api, ANCHOR, web(), query=APP) == ""
    assert (methods.count("PATCH"), await api.get(DEPLOYMENTS)) == (2, before)


async def test_another_field_manager_can_edit_the_files(api):
    await submit(api, ANCHOR, config_map("old"), query=APP)
    assert await submit(api, ANCHOR, web(), query=f"{PRUNE}&fieldManager=ci") == {"old": "pruned"}


async def test_another_field_manager_does_not_share_the_labels_of_a_set(api):
    await submit(api, ANCHOR, query=APP)
    await submit(api, ANCHOR, query="fieldManager=other")
    entries = (await api.get(f"{MAPS}/anchor"))["metadata"]["managedFields"]
    assert [entry["manager"] for entry in entries if PART_OF in json.dumps(entry)] == ["windlass-apply"]


async def test_a_conflict_in_unknown_words_is_not_forced(api, intercept):
    async def conflict(request):
        if request.method == "PATCH" and ("force", "true") not in request.params:
            cause = FieldError(".data.key", "owned by somebody", "FieldManagerConflict")
            raise ConflictError("an aggregated API's conflict", details=ErrorDetails(causes=(cause,)))

    intercept(conflict)
    assert (await send(api, ANCHOR, query=APP)).status == 409
    assert not await exists(api, "anchor")


async def test_changing_the_object_of_other_files_is_reported(api):
    await submit(api, ANCHOR, query="applySet=other")
    assert await warnings(api, ANCHOR, query=APP) == ""
    assert "other files created it" in await warnings(api, config_map("anchor", value="b"), query=APP)


def in_namespace(name):
    return [manifest("v1", "Namespace", name), config_map("settings", name)]


TWO_APPLICATIONS = {
    "nothing in common": ([config_map("first")], [config_map("second")]),
    "a namespace": ([NAMESPACE, config_map("first", "shop")], [NAMESPACE, config_map("second", "shop")]),
    "a CRD": ([CRD, config_map("first")], [CRD, config_map("second")]),
    "a ConfigMap": ([ANCHOR, web("first")], [ANCHOR, web("second")]),
    "a ConfigMap in a third namespace": ([ANCHOR, *in_namespace("first")], [ANCHOR, *in_namespace("second")]),
}


@pytest.mark.parametrize(("first", "second"), TWO_APPLICATIONS.values(), ids=TWO_APPLICATIONS)
async def test_applications_with_one_name_do_not_prune_each_other(api, first, second):
    await submit(api, *first, query=APP)
    for query in (PRUNE, f"{PRUNE}&dryRun=All", f"{PRUNE}&force=true"):
        message = await rejection(api, *second, query=query)
        assert ("first" in message, "--take-over" in message) == (True, True)
    await submit(api, *second, query=APP)
    for files in (second, first, second):
        assert await submit(api, *files, query=EVERYTHING) == {}
    assert "may be another application's" in await warnings(api, *second)
    assert "pruned" in (await submit(api, *second, query=f"{PRUNE}&takeOver=true")).values()
    assert "another application's" not in await warnings(api, *second)


async def test_a_named_set_is_one_application(api):
    await submit(api, NAMESPACE, config_map("stranger"), query="applySet=other")
    await apply_as_0_3_0(api, "/api/v1/namespaces/shop/configmaps", old_map("v0"))
    await submit(api, web("v1"), CLAIM, query=APP)
    await submit(api, web("v2"), config_map("moved"), query=APP)
    named = "applySet=app&prune=true"
    expected = {"v0": "pruned", "v1": "pruned", "v2": "pruned", "data": "kept"}
    assert await submit(api, web("v3"), config_map("moved"), config_map("stranger"), query=named) == expected
    assert await submit(api, web("v4"), query=named) == {"v3": "pruned", "moved": "pruned", "data": "kept"}


async def test_a_name_is_the_users_whatever_its_shape(api):
    query = "applySet=k8s-0123456789abcdef&prune=true"
    await submit(api, config_map("first"), query=query)
    assert "too little in common" in await rejection(api, ANCHOR, query=f"{query}&named=false")
    assert await submit(api, ANCHOR, query=query) == {"first": "pruned"}


async def test_the_applications_that_0_4_0_recorded_stay_apart(api):
    await submit(api, web(), web("old"), web("other"), query=APP)
    for name, application in {"web": "aaaaaaaaaa", "old": "aaaaaaaaaa", "other": "bbbbbbbbbb"}.items():
        record = {APPLICATION: f"{application}.cccccddddd.eeeee.20"}
        await api.patch(f"{DEPLOYMENTS}/{name}", {"metadata": {"labels": record}})
    assert await submit(api, web()) == {"old": "pruned"}


async def test_a_user_who_cannot_list_does_not_merge_two_applications(api):
    await submit(api, NAMESPACE, manifest("v1", "Namespace", "blog"), query="")
    await submit(api, ANCHOR, config_map("first", "shop"), query=APP)
    await allow(api, "eve", ["get", "create", "patch"], "configmaps")
    second = (ANCHOR, config_map("second", "blog"))
    await submit(api, *second, query=APP, user="eve", groups=())
    assert await submit(api, *second) == {}


FAR = [document for name in "abcde" for document in in_namespace(name)]
EDITS = {
    "most objects go": [[ANCHOR, *map(config_map, "abcdefghijkl"), config_map("old")], [ANCHOR]],
    "the workload goes": [[ANCHOR, web("old")], [ANCHOR]],
    "the first workload comes": [[ANCHOR, config_map("old")], [ANCHOR, web()]],
    "only the namespace stays": [[NAMESPACE, config_map("old", "shop")], [NAMESPACE]],
    "a namespace comes": [[ANCHOR, config_map("old")], [ANCHOR, *in_namespace("new")]],
    "one of many namespaces changes": [[*FAR, config_map("old")], [*FAR[4:], *in_namespace("new")]],
    "all change in turn": [[web("old"), web("b")], [web("b"), web("c")], [web("c"), web("d")]],
    **{f"only workload {name} stays": [[*map(web, "abcde"), web("old")], [web(name)]] for name in "ab"},
}


@pytest.mark.parametrize("versions", EDITS.values(), ids=EDITS)
async def test_edits_need_no_confirmation(api, versions):
    for files in versions:
        await submit(api, *files, query=APP)
    assert (await submit(api, *versions[-1]))["old"] == "pruned"


async def test_files_are_recognized_after_their_workload_was_deleted(api):
    await submit(api, ANCHOR, web(), config_map("old"))
    await api.ok("DELETE", f"{DEPLOYMENTS}/web")
    assert await submit(api, ANCHOR, web(), web("new")) == {"old": "pruned"}


async def test_files_that_match_two_applications_equally_prune_neither(api):
    await submit(api, config_map("a"), config_map("first"), query=APP)
    await submit(api, config_map("b"), config_map("second"), query=APP)
    assert "too little in common" in await rejection(api, config_map("a"), config_map("b"))


async def test_an_object_of_another_set_is_not_something_in_common(api):
    await submit(api, ANCHOR, query="applySet=other")
    await submit(api, config_map("first"), query=APP)
    assert "default/first" in await rejection(api, ANCHOR)


async def test_data_that_is_kept_anyway_does_not_stop_other_files(api):
    await submit(api, CLAIM)
    assert await warnings(api, ANCHOR) == ""
    assert "default/data" in await rejection(api, config_map("third"), query=EVERYTHING)


async def test_a_namespace_with_the_objects_of_other_files_is_kept(api):
    await submit(api, ANCHOR, NAMESPACE, manifest("v1", "Namespace", "empty"))
    await submit(api, config_map("theirs", "shop"), query="applySet=other")
    copy = {"name": "copy", "labels": await labels(api, "/api/v1/namespaces/shop/configmaps/theirs")}
    await api.ok("POST", "/api/v1/namespaces/empty/configmaps", {"metadata": copy})
    assert await submit(api, ANCHOR, query=EVERYTHING) == {"shop": "kept", "empty": "pruned"}


async def test_members_of_0_3_0_are_pruned_if_nobody_else_can_have_created_them(api):
    for name in ("anchor", "plain", "edited", "labelled", "extended"):
        await apply_as_0_3_0(api, MAPS, old_map(name))
    await apply_as_0_3_0(api, CLAIMS, CLAIM)
    await apply_as_0_3_0(api, DEPLOYMENTS, web())
    await apply_as_0_3_0(api, ACCOUNTS, manifest("v1", "ServiceAccount", "account"))
    await api.patch(f"{CLAIMS}/data", {"metadata": {"annotations": {"bound": "yes"}}, "spec": {"volumeName": "one"}})
    await api.patch(f"{DEPLOYMENTS}/web/status", {"status": {"replicas": 1}})
    await api.patch(f"{MAPS}/labelled?fieldManager=kubectl-label", {"metadata": OURS})
    await api.clock.advance(60)
    await api.patch(f"{MAPS}/extended", {"data": {"more": "b"}})
    await apply_as_0_3_0(api, MAPS, old_map("edited", "b"))
    await submit(api, ANCHOR, query=APP)
    names = ("plain", "edited", "labelled", "extended", "data", "web", "account")
    assert await submit(api, ANCHOR, query=EVERYTHING) == dict.fromkeys(names, "pruned")


@pytest.mark.parametrize("seconds", [0, 60])
@pytest.mark.parametrize("is_applied_again", [True, False])
async def test_what_0_3_0_adopted_is_released(api, seconds, is_applied_again):
    await apply_as_0_3_0(api, MAPS, old_map("anchor"))
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "node"}})
    await api.ok("POST", ACCOUNTS, {"metadata": {"name": "account"}})
    await api.clock.advance(1)
    await api.ok("POST", MAPS, json.loads(old_map("map")))
    await api.clock.advance(seconds)
    adopted = {"/api/v1/nodes": ("Node", "node"), ACCOUNTS: ("ServiceAccount", "account"), MAPS: ("ConfigMap", "map")}
    files = [manifest("v1", kind, name, OURS) for kind, name in adopted.values()]
    for collection, document in zip(adopted, files, strict=True):
        await apply_as_0_3_0(api, collection, document)
    if is_applied_again:
        await submit(api, ANCHOR, *files)
    assert await submit(api, ANCHOR) == dict.fromkeys(("node", "account", "map"), "kept")
    assert [await labels(api, f"{collection}/{name}") for collection, (_, name) in adopted.items()] == [{}, {}, {}]


async def test_a_node_is_never_assumed_to_be_created(api):
    await apply_as_0_3_0(api, "/api/v1/nodes", manifest("v1", "Node", "node", OURS))
    assert await submit(api, method="DELETE") == {"node": "kept"}


async def test_labels_that_no_apply_has_set_delete_nothing(api):
    await apply_as_0_3_0(api, MAPS, old_map("anchor"))
    await apply_as_0_3_0(api, MAPS, old_map("forged"))
    forged = {"name": "forged", "labels": await labels(api, f"{MAPS}/forged")}
    await api.ok("DELETE", f"{MAPS}/forged")
    await api.ok("POST", MAPS, {"metadata": forged})
    assert await submit(api, ANCHOR) == {"forged": "kept"}


async def test_files_with_members_of_0_3_0_and_later_ones_are_one_application(api):
    for name in ("anchor", "unrecorded"):
        await apply_as_0_3_0(api, MAPS, old_map(name))
    await submit(api, ANCHOR, config_map("old"), query=APP)
    assert not (await labels(api, f"{MAPS}/anchor"))[APPLICATION].startswith(".")
    assert await submit(api, ANCHOR, old_map("unrecorded")) == {"old": "pruned"}


async def test_two_applications_of_0_3_0_stay_apart(api):
    await submit(api, NAMESPACE, query="")
    await apply_as_0_3_0(api, MAPS, old_map("anchor"))
    await apply_as_0_3_0(api, "/api/v1/namespaces/shop/configmaps", old_map("far"))
    assert "default/anchor, ConfigMap shop/far" in await rejection(api, config_map("new"))
    assert "ConfigMap shop/far" in await warnings(api, ANCHOR)
    await submit(api, config_map("new"), query=APP)
    assert await submit(api, config_map("new"), NAMESPACE) == {}
    assert await submit(api, ANCHOR, NAMESPACE) == {"far": "pruned"}


@pytest.mark.parametrize("namespace", ["default", "shop"])
async def test_odd_owner_references_do_not_stop_pruning(api, namespace):
    await submit(api, ANCHOR, NAMESPACE, config_map("old"), manifest("v1", "Node", "node"))
    odd = [("ConfigMap", ".."), ("ConfigMap", "a/b"), ("ConfigMap", "%"), ("Unknown", "name")]
    owners = [{"apiVersion": "v1", "kind": kind, "name": name, "uid": name} for kind, name in odd]
    claim = {"metadata": {"name": "odd", "ownerReferences": owners}, "spec": CLAIM_SPEC}
    await api.ok("POST", f"/api/v1/namespaces/{namespace}/persistentvolumeclaims", claim)
    assert await submit(api, ANCHOR, NAMESPACE) == {"old": "pruned", "node": "pruned"}


async def test_a_claim_in_another_namespace_has_no_say(api, intercept):
    await submit(api, ANCHOR, NAMESPACE, config_map("old"), manifest("v1", "Node", "node"))
    claim = {"metadata": {"name": "odd", **owned_by(await api.get(f"{MAPS}/old"))}, "spec": CLAIM_SPEC}
    await api.ok("POST", "/api/v1/namespaces/shop/persistentvolumeclaims", claim)
    intercept(failing(lambda request: "/namespaces/shop/" in request.path))
    assert await submit(api, ANCHOR, NAMESPACE) == {"old": "pruned", "node": "pruned"}

    async def note(request):
        paths.append(request.path)

    paths = []
    intercept(note)
    await submit(api, ANCHOR, NAMESPACE, config_map("old"))
    await submit(api, ANCHOR, NAMESPACE)
    assert not [path for path in paths if "/namespaces/shop/" in path]


async def test_nothing_is_pruned_while_a_group_of_the_set_is_unavailable(api, intercept):
    await submit(api, ANCHOR, web(), config_map("old"))
    intercept(failing(lambda request: request.path == "/apis/apps/v1"))
    answer = await send(api, ANCHOR, query=PRUNE)
    assert (answer.status, await exists(api, "old")) == (503, True)
    assert "warnings" not in answer.json["results"][-1]
    intercept(failing(lambda request: request.path == "/apis/batch/v1"))
    assert await submit(api, ANCHOR) == {"web": "pruned", "old": "pruned"}


async def test_an_object_with_an_owner_is_kept_with_the_secret_that_it_uses(api):
    secret = manifest("v1", "Secret", "used", immutable=True)
    spec = json.loads(workload("ReplicaSet", "any", "used"))["spec"]["template"]["spec"]
    await submit(api, ANCHOR, secret, manifest("v1", "Pod", "adopted", spec=spec))
    owner = owned_by(await api.get(f"{MAPS}/anchor"))
    await api.patch("/api/v1/namespaces/default/pods/adopted", {"metadata": owner})
    assert await submit(api, ANCHOR) == {"adopted": "kept", "used": "kept"}


async def test_deleting_a_whole_set_takes_no_manifests(api):
    await submit(api, ANCHOR, config_map("more"))
    assert (await send(api, ANCHOR, query=PRUNE, method="DELETE")).status == 400
    assert await exists(api, "anchor")


async def test_nothing_is_pruned_while_an_owner_of_data_cannot_be_read(api, intercept):
    await submit(api, ANCHOR, config_map("old"))
    middle = await api.ok("POST", MAPS, {"metadata": {"name": "middle", **owned_by(await api.get(f"{MAPS}/old"))}})
    await api.ok("POST", CLAIMS, {"metadata": {"name": "data", **owned_by(middle)}, "spec": CLAIM_SPEC})
    intercept(failing(lambda request: request.path.endswith("/middle")))
    assert (await send(api, ANCHOR, query=PRUNE)).status == 503
    assert await exists(api, "old")
