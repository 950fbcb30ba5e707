"""`apply`, `diff` and `delete -f` against a server without the plugin windlass-api-manifests."""

from pathlib import Path

import pytest

from tests.unit.plugins.apiserver.api.test_manifests import CRD, widget
from tests.unit.plugins.cli.commands.conftest import user  # noqa: F401

pytestmark = pytest.mark.windlass(nodes=0, scheduler=False, blocked=["windlass-api-manifests"])


@pytest.fixture
def windlass(user, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.chdir(tmp_path)
    return user


def write(*documents):
    Path("app.yaml").write_text("---\n".join(documents))


def config_map(name, value="one", namespace=""):
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: '{namespace}'}}\ndata: {{key: {value}}}\n"


def namespace(name):
    return f"apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n"


def actions(done):
    return [row[1].removesuffix(":") for row in done.rows]


def test_objects_are_applied_changed_and_deleted(windlass):
    write(config_map("a"), config_map("b"))
    assert windlass.ok("apply -f app.yaml --dry-run").count("created (dry run)") == 2
    assert windlass.ok("apply -f app.yaml") == "configmap/a created\nconfigmap/b created\n"
    write(config_map("a"), config_map("b", "two"))
    assert "-  key: one\n+  key: two\n" in windlass("diff -f app.yaml").out
    assert actions(windlass("apply -f app.yaml --wait")) == ["unchanged", "configured"]
    write(windlass.ok("get configmaps a b -o yaml"))
    assert windlass.ok("delete -f app.yaml --dry-run").count("deleted (dry run)") == 2
    assert windlass.ok("delete -f app.yaml") == "configmap/b deleted\nconfigmap/a deleted\n"
    assert actions(windlass("delete -f app.yaml")) == ["absent", "absent"]
    assert actions(windlass("apply -f app.yaml")) == ["created", "created"]


def test_namespaces_and_definitions_come_first(windlass):
    write(widget(), config_map("a", namespace="shop"), CRD, namespace("shop"))
    assert actions(windlass.run("apply -f app.yaml --dry-run")) == ["created"] * 4
    assert actions(windlass.run("apply -f app.yaml")) == ["created"] * 4
    assert actions(windlass.run("apply -f app.yaml")) == ["unchanged"] * 4
    write(widget(), CRD)
    deleted = windlass.run("delete -f app.yaml")
    assert deleted.code == 0
    assert actions(deleted)[:2] == ["deleted"] * 2  # a line follows if the CRD's finalizer is still there
    assert windlass.run("delete -f app.yaml").code == 0


@pytest.mark.parametrize("verb", ["apply", "delete"])
@pytest.mark.parametrize(
    ("document", "message"),
    [
        (config_map("b").replace("ConfigMap", "ConfigMop"), 'document 2, line 6: configmop/b: no matches for kind "C'),
        (config_map("b", namespace="other"), 'is in the namespace "other"'),
        ("kind: [", "invalid YAML"),
        ("name: b", "apiVersion is required"),
    ],
)
def test_bad_input_changes_nothing(windlass, verb, document, message):
    write(config_map("a"))
    windlass.ok("apply -f app.yaml")
    write(config_map("a", "two"), document)
    done = windlass(f"{verb} -f app.yaml")
    assert (done.code, message in done.err) == (1, True), done
    assert windlass.get("configmaps", "a")["data"] == {"key": "one"}


def test_an_invalid_object_in_a_new_namespace_stops_the_others(windlass):
    write(namespace("new"), config_map("a", namespace="new"), config_map("B", namespace="new"))
    done = windlass.run("apply -f app.yaml")
    assert (done.code, "configmap/a skipped" in done.out, "1 of 3 objects failed" in done.err) == (1, True, True)
    assert windlass("get configmap a -n new").code == 1


def test_another_managers_field_takes_force(windlass):
    write(config_map("a"))
    windlass.ok("apply -f app.yaml --field-manager other")
    write(config_map("a", "two"))
    assert "pass --force-conflicts" in windlass("apply -f app.yaml").err
    assert actions(windlass("apply -f app.yaml --force-conflicts")) == ["configured"]


@pytest.mark.parametrize(
    "line", ["apply --prune", "apply --applyset a", "apply --take-over", "diff --prune", "delete --delete-data"]
)
def test_options_that_need_the_endpoint_are_rejected(windlass, line):
    write(config_map("a"))
    assert f"{line.split()[1]} needs the plugin windlass-api-manifests" in windlass(f"{line} -f app.yaml").err
    assert windlass("get configmap a").code == 1


@pytest.mark.parametrize("line", ["apply -f app.yaml", "get unknowables"])
def test_on_the_core_alone_a_missing_kind_points_to_the_whole(windlass, monkeypatch, line):
    write(config_map("a").replace("ConfigMap", "Unknowable"))
    assert "needs a full installation" not in windlass(line).err
    monkeypatch.setattr("windlass.version.find_spec", lambda _name: None)
    assert "needs a full installation of Windlass" in windlass(line).err


def test_files_without_objects_are_an_error(windlass):
    write("# nothing yet\n")
    assert "contain no objects" in windlass("apply -f app.yaml").err


def test_a_compose_file_names_the_missing_plugin(windlass, monkeypatch):
    write("name: shop\nservices: {web: {image: app}}")
    assert "its plugin windlass-api-manifests is not loaded" in windlass("apply -f app.yaml").err
    assert "the format of these files needs the plugin windlass-api-manifests" in windlass("diff -f app.yaml").err
    monkeypatch.setattr("windlass.cli.submission.BUILT_IN_FORMATS", "none")
    assert "a Compose file needs the plugin windlass-compose" in windlass("apply -f app.yaml").err
