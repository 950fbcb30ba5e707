"""Controllers written as handlers, in a cluster with a virtual clock."""

import re
import sys
from pathlib import Path
from types import ModuleType

import pytest

from tests.support.manual import text_of
from windlass import Resource, hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.errors import PluginError
from windlass.operators import Operator, PermanentError, TemporaryError, lazy_operator, owning
from windlass.serving.process_metrics import ProcessMetrics

BACKUPS = Resource("example.org", "v1", "backups")
PAGE = "extend/operators.md#controllers-as-handlers"


def definition(subresources):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": subresources}
    names = {"kind": "Backup", "plural": "backups"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "backups.example.org"},
        "spec": {"group": "example.org", "scope": "Namespaced", "names": names, "versions": [version]},
    }


def backup(name="one", size=1, **metadata):
    return {
        "apiVersion": "example.org/v1",
        "kind": "Backup",
        "metadata": {"name": name, **metadata},
        "spec": {"size": size},
    }


@pytest.fixture
def start(windlass_cluster_factory, monkeypatch):
    def start(plugin, subresources=None):
        module = plugin
        if isinstance(plugin, Operator):
            module = ModuleType("backups")
            module.register_controllers = hookimpl(lambda: [plugin.registration()])
        monkeypatch.setitem(sys.modules, "backups", module)
        cluster = windlass_cluster_factory(plugins=[module], controllers=["backups"], nodes=0, virtual_clock=True)
        cluster.apply(definition({"status": {}} if subresources is None else subresources))
        cluster.advance(60)  # the informer backs off until the resource is served
        return cluster

    return start


def recording(operator, *kinds):
    calls = []
    for kind in kinds:

        async def handler(it, kind=kind):
            calls.append((kind, it.obj["metadata"]["name"], it.obj["spec"]["size"]))

        getattr(operator, kind)(handler)
    return calls


def failures(cluster):
    return [event["message"] for event in cluster.list("events") if event["reason"] == "HandlerFailed"]


@pytest.mark.parametrize("subresources", [{"status": {}}, {}])
def test_the_documented_operator(start, tmp_path, subresources):
    source = re.search(r"```python\n(.*?)```", text_of(PAGE), re.DOTALL)[1]
    module = ModuleType("backups")
    exec(source.replace("/var/backups", str(tmp_path)), vars(module))
    cluster = start(module, subresources)
    cluster.apply(backup())
    directory = Path(cluster.wait_for("backups", "one", lambda it: it["status"]["directory"])["status"]["directory"])
    assert directory.is_dir()
    cluster.delete("backups", "one")
    cluster.wait_for("backups", "one", lambda it: not it)
    assert not directory.exists()


def test_the_status_of_a_waiting_handler_is_written_and_does_not_shorten_the_wait(start):
    operator = Operator("backups", BACKUPS)

    @operator.reconcile
    async def wait(it):
        it.status["attempts"] = it.obj.get("status", {}).get("attempts", 0) + 1
        raise TemporaryError("waiting for the disk", delay_seconds=30)

    cluster = start(operator)
    for change, seconds, attempts in ((backup(), 20, 1), (None, 15, 2), (backup(size=2), 1, 3)):
        if change:
            cluster.apply(change)
        cluster.advance(seconds)
        assert cluster.get("backups", "one")["status"] == {"attempts": attempts}


def test_each_change_is_handled_once(start):
    operator = Operator("backups", BACKUPS)
    calls = recording(operator, "on_create", "on_update", "on_delete")
    cluster = start(operator)
    for manifest in (backup(), backup(annotations={"note": "ignored"}), backup(size=2)):
        cluster.apply(manifest)
        cluster.advance(1)
    cluster.apply(backup("copy", 2, annotations=cluster.get("backups", "one")["metadata"]["annotations"]))
    cluster.advance(1)
    cluster.delete("backups", "one")
    cluster.wait_for("backups", "one", lambda it: not it)
    assert calls == [
        ("on_create", "one", 1),
        ("on_update", "one", 2),
        ("on_create", "copy", 2),
        ("on_delete", "one", 2),
    ]


def test_an_object_that_left_the_selector_is_finalized(start):
    operator = Operator("backups", BACKUPS, label_selector="tier=gold")
    calls = recording(operator, "on_create", "on_update", "on_delete")
    cluster = start(operator)
    cluster.apply(backup(labels={"tier": "gold"}, finalizers=["example.org/other"]), backup("unselected"))
    cluster.advance(1)
    cluster.patch("backups", "one", {"metadata": {"labels": None}})
    cluster.delete("backups", "one")
    cluster.wait_for("backups", "one", lambda it: it["metadata"]["finalizers"] == ["example.org/other"])
    assert calls == [("on_create", "one", 1), ("on_delete", "one", 1)]
    assert "finalizers" not in cluster.get("backups", "unselected")["metadata"]


def test_a_timer_keeps_its_interval_while_the_object_changes(start):
    operator = Operator("backups", BACKUPS)

    @operator.timer(seconds=10)
    async def count(it):
        it.status["runs"] = it.obj.get("status", {}).get("runs", 0) + 1

    cluster = start(operator)
    for size in range(5):
        cluster.apply(backup(size=size))
        cluster.advance(5 if size < 4 else 3)
    assert cluster.get("backups", "one")["status"] == {"runs": 3}


def test_an_owned_object_is_restored(start):
    operator = Operator("backups", BACKUPS, owns=[CONFIGMAPS])

    @operator.reconcile
    async def describe(it):
        await it.own(CONFIGMAPS, {"kind": "ConfigMap", "data": {"size": str(it.obj["spec"]["size"])}})

    cluster = start(operator)
    (owner,) = cluster.apply(backup())
    first = cluster.wait_for("configmaps", "one")["metadata"]
    assert [reference["uid"] for reference in first["ownerReferences"]] == [owner["metadata"]["uid"]]
    cluster.delete("configmaps", "one")
    assert cluster.wait_for("configmaps", "one", lambda it: it["metadata"]["uid"] != first["uid"])["data"] == {
        "size": "1"
    }


def test_an_owned_object_is_applied_again_only_after_a_change(start, monkeypatch):
    operator = Operator("backups", BACKUPS, owns=[CONFIGMAPS])
    applies = []
    apply_owned = owning.apply_owned
    monkeypatch.setattr(owning, "apply_owned", lambda *args, **more: applies.append(1) or apply_owned(*args, **more))

    @operator.timer(seconds=1)
    async def describe(it):
        await it.own(CONFIGMAPS, {"kind": "ConfigMap", "data": {"size": str(it.obj["spec"]["size"])}})

    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(10)
    assert len(applies) == 1
    cluster.delete("configmaps", "one")
    cluster.advance(10)
    assert (len(applies), cluster.get("configmaps", "one")["data"]) == (2, {"size": "1"})
    cluster.patch("backups", "one", {"spec": {"size": 2}})
    cluster.advance(10)
    assert (len(applies), cluster.get("configmaps", "one")["data"]) == (3, {"size": "2"})


@pytest.mark.parametrize(
    ("error", "attempts"),
    [
        (OSError("disk full"), (2, 2)),
        (TemporaryError("disk full", delay_seconds=30), (1, 2)),
        (PermanentError("disk full"), (1, 1)),
    ],
)
def test_errors_are_reported_and_retried(start, error, attempts):
    operator, calls = Operator("backups", BACKUPS), []

    @operator.on_create
    async def prepare(_it):
        calls.append(1)
        if len(calls) == 1:
            raise error

    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(20)
    early = len(calls)
    cluster.advance(20)
    assert (early, len(calls)) == attempts
    assert failures(cluster) == ["backups: prepare: disk full"]


def test_mistakes_are_rejected_at_declaration():
    with pytest.raises(ValueError, match="lower-case"):
        Operator("My Backups", BACKUPS)
    with pytest.raises(TypeError, match="async def"):
        Operator("backups", BACKUPS).on_create(print)
    with pytest.raises(ValueError, match="positive"):
        Operator("backups", BACKUPS).timer(seconds=0)


def test_replacing_an_object_with_its_file_keeps_the_record_and_the_finalizer(start):
    operator = Operator("backups", BACKUPS)
    calls = recording(operator, "on_create", "on_update", "on_delete")
    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(5)
    before = cluster.get("backups", "one")["metadata"]
    file = backup(namespace="default", resourceVersion=before["resourceVersion"])
    replaced = cluster.run(lambda client: client.update(BACKUPS, file))["metadata"]
    assert (replaced["annotations"], replaced["finalizers"]) == (before["annotations"], before["finalizers"])
    cluster.advance(5)
    assert calls == [("on_create", "one", 1)]


def test_a_removed_annotation_is_restored_without_calling_a_handler(start):
    operator = Operator("backups", BACKUPS)
    calls = recording(operator, "on_create", "on_update")
    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(5)
    annotations = cluster.get("backups", "one")["metadata"]["annotations"]
    cluster.patch("backups", "one", {"metadata": {"annotations": None}})
    cluster.advance(5)
    assert cluster.get("backups", "one")["metadata"]["annotations"] == annotations
    assert calls == [("on_create", "one", 1)]


def test_an_owned_resource_that_is_not_served_is_reported_on_the_owner(start):
    missing = Resource("example.org", "v1", "archives")
    operator = Operator("backups", BACKUPS, owns=[missing])

    @operator.reconcile
    async def archive(it):
        await it.own(missing, {"kind": "Archive"})

    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(1)
    assert "does not serve archives.example.org" in failures(cluster)[0]


def test_a_status_key_that_the_schema_lacks_is_reported(start):
    operator = Operator("backups", BACKUPS)

    @operator.on_create
    async def report(it):
        it.status |= {"phase": "Done", "unset": None, "ready": True}

    cluster = start(operator)
    strict = definition({"status": {}})
    properties = {"status": {"type": "object", "properties": {"phase": {"type": "string"}}}}
    strict["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = properties
    cluster.apply(strict)
    cluster.advance(60)
    cluster.apply(backup())
    cluster.advance(1)
    assert cluster.get("backups", "one")["status"] == {"phase": "Done"}
    (message,) = (event["message"] for event in cluster.list("events") if event["reason"] == "StatusDropped")
    assert "status.ready was not stored" in message


def settings(name, backup_name, **data):
    metadata = {"name": name, "labels": {"backup": backup_name} if backup_name else {}}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def test_a_watched_object_wakes_the_object_that_it_concerns(start):
    operator = Operator("backups", BACKUPS)
    operator.watch(
        CONFIGMAPS,
        lambda one: one["metadata"]["labels"]["backup"],
        label_selector="backup",
        relevant=lambda one: one["data"]["mode"],
    )
    calls = recording(operator, "reconcile")
    cluster = start(operator)
    cluster.apply(backup("one"), backup("two"))
    cluster.advance(1)

    def woken(change):
        calls.clear()
        change()
        cluster.advance(1)
        return sorted(name for _, name, _ in calls)

    assert woken(lambda: cluster.apply(settings("other", "", mode="a"))) == []
    assert woken(lambda: cluster.apply(settings("first", "one", mode="a"))) == ["one"]
    assert woken(lambda: cluster.apply(settings("first", "one", mode="a", renewed="now"))) == []
    assert woken(lambda: cluster.apply(settings("first", "one", mode="b"))) == ["one"]
    assert woken(lambda: cluster.apply(settings("first", "two", mode="b"))) == ["one", "two"]
    assert woken(lambda: cluster.delete("configmaps", "first")) == ["two"]


def test_a_watch_without_names_wakes_all_objects(start):
    operator = Operator("backups", BACKUPS)
    operator.watch(CONFIGMAPS)
    calls = recording(operator, "reconcile")
    cluster = start(operator)
    cluster.apply(backup("one"), backup("two"))
    cluster.advance(1)
    calls.clear()
    cluster.apply(settings("first", ""))
    cluster.advance(1)
    assert sorted(name for _, name, _ in calls) == ["one", "two"]


def test_a_reconcile_handler_with_a_timer_runs_once_for_each_interval(start):
    operator = Operator("backups", BACKUPS)
    calls = []

    @operator.reconcile
    @operator.timer(seconds=10)
    async def poll(_it):
        calls.append(1)

    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(25)
    assert len(calls) == 3


def counting(start, **options):
    """Start an operator that wants another ConfigMap in each call. Return the cluster, and what `own` has returned."""
    operator = Operator("backups", BACKUPS, owns=[CONFIGMAPS])
    seen = []

    @operator.timer(seconds=10)
    async def count(it):
        manifest = {"kind": "ConfigMap", "metadata": {"name": "count"}, "data": {"calls": str(len(seen))}}
        seen.append((await it.own(CONFIGMAPS, manifest, **options))["data"]["calls"])

    cluster = start(operator)
    cluster.apply(backup())
    cluster.advance(11)
    return cluster, seen


@pytest.mark.parametrize("keep", [False, True])
@pytest.mark.parametrize(("once", "expected"), [(False, ["0", "1", "2"]), (True, ["0", "0", "0"])])
def test_an_object_passes_to_its_owner_s_successor_and_to_no_other(start, keep, once, expected):
    cluster, seen = counting(start, keep=keep, once=once)
    cluster.delete("backups", "one")
    (successor,) = cluster.apply(backup())
    cluster.apply(backup("two"))
    cluster.advance(1)
    assert seen == expected
    references = cluster.get("configmaps", "count")["metadata"].get("ownerReferences", [])
    assert [reference["uid"] for reference in references] == ([] if keep else [successor["metadata"]["uid"]])
    assert "ConfigMap count already exists, and belongs to Backup one" in failures(cluster)[0]


def test_a_user_s_object_does_not_count_as_created_once(start):
    cluster, _ = counting(start, keep=True, once=True)
    cluster.delete("configmaps", "count")
    cluster.apply(settings("count", "", calls="mine"))
    cluster.advance(10)
    assert "this operator has not created it" in failures(cluster)[0]


def test_a_gauge_has_a_series_for_each_object_with_a_value(start):
    operator = Operator("backups", BACKUPS, label_selector="!ignored")
    operator.gauge(
        "backup_share", "One byte's share", lambda one: None if one["spec"]["size"] < 0 else 1 / one["spec"]["size"]
    )
    cluster = start(operator)
    cluster.apply(backup(size=2), backup("none", -1), backup("failing", 0), backup("other", labels={"ignored": "yes"}))

    def series():
        cluster.advance(1)
        (family,) = (family for family in ProcessMetrics().collect() if family.name == "backup_share")
        return [(sample.labels, sample.value) for sample in family.samples]

    assert series() == [({"namespace": "default", "name": "one"}, 0.5)]
    cluster.delete("backups", "one")
    assert series() == []
    for name in ("backup_share", "backup-share"):
        with pytest.raises(ValueError, match="unique name"):
            operator.gauge(name, "", len)


def test_a_lazy_operator_is_imported_when_it_is_built(start, monkeypatch):
    registration = lazy_operator("backups", "handlers_of_backups:operator")
    handlers = ModuleType("handlers_of_backups")
    handlers.operator = Operator("backups", BACKUPS)
    calls = recording(handlers.operator, "on_create")
    monkeypatch.setitem(sys.modules, handlers.__name__, handlers)
    plugin = ModuleType("backups")
    plugin.register_controllers = hookimpl(lambda: [registration])
    cluster = start(plugin)
    cluster.apply(backup())
    cluster.advance(1)
    assert calls == [("on_create", "one", 1)]
    with pytest.raises(PluginError, match="must be an Operator with the name other"):
        lazy_operator("other", "handlers_of_backups:operator").build(None)
