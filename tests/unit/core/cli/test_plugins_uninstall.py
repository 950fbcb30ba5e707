"""`windlass plugins uninstall` keeps a plugin that the cluster needs."""

import sys
from importlib import import_module

import pytest

from tests.support.command_line import run_windlass
from windlass import DriverRegistration, hookimpl
from windlass.errors import PluginError

SOURCE = """
from marshmallow import Schema

from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.kinds import ApiObject, KindDefinition, Strategy
from windlass.operators import Operator


class Note(ApiObject):
    \"""A note.\"""

    openapi_name = "org.example.v1.Note"


@hookimpl
def register_kinds():
    names = {"kind": "Note", "plural": "notes", "singular": "note"}
    common = {"group": "example.org", "namespaced": True, "schema": Note, "strategy": Strategy(), **names}
    return [KindDefinition(version="v1", **common), KindDefinition(version="v1alpha1", served=False, **common)]


@hookimpl
def register_controllers():
    operator = Operator("notes", CONFIGMAPS, label_selector="noted")
    operator.on_delete(remove)
    return [operator.registration()]


async def remove(it): ...


@hookimpl
def register_config_schema():
    return {"section": "notebook", "schema": Schema}
"""


@pytest.fixture
def pip_calls(tmp_path, monkeypatch):
    """Make the distribution windlass-notes visible, and record pip's commands instead of running them."""
    info = tmp_path / "site" / "windlass_notes-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: windlass-notes\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[windlass]\nnotes = windlass_notes\n")
    (info.parent / "windlass_notes.py").write_text(SOURCE)
    monkeypatch.syspath_prepend(info.parent)
    monkeypatch.setenv("PYTHONPATH", str(info.parent))
    import_module("windlass_notes")
    calls = []
    monkeypatch.setattr("windlass.cli.installing.uninstall", calls.append)
    yield calls
    del sys.modules["windlass_notes"]


def uninstall(tmp_path, *arguments):
    command = ["plugins", "uninstall", "--data-dir", tmp_path / "data", *arguments]
    return run_windlass(command, raises=True)


def test_objects_must_be_deleted_first(tmp_path, pip_calls, windlass_cluster_factory):
    cluster = windlass_cluster_factory(plugins=["notes"], nodes=0, controllers=["notes"])
    metadata = {"name": "a", "namespace": "kube-public", "finalizers": ["operators.windlass.dev/notes"]}
    cluster.apply({"apiVersion": "example.org/v1", "kind": "Note", "metadata": metadata})
    with pytest.raises(PluginError, match=r"notes\.example\.org kube-public/a .* install it again") as raised:
        uninstall(tmp_path, "notes", "--kubeconfig", cluster.kubeconfig)
    assert "kubectl edit" not in str(raised.value)  # which fails once the kind is no longer served
    assert pip_calls == []
    cluster.patch("notes", "a", {"metadata": {"finalizers": None}}, "kube-public")
    cluster.delete("notes", "a", "kube-public")
    uninstall(tmp_path, "notes", "--kubeconfig", cluster.kubeconfig)
    assert pip_calls == ["windlass-notes"]


def test_force_turns_obstacles_into_warnings(tmp_path, pip_calls):
    config = tmp_path / "windlass.toml"
    config.write_text('[plugins]\nrequired = ["notes"]\n[plugins.config.notebook]\n')
    with pytest.raises(PluginError, match=r"is `required`.*plugins\.config\.notebook.*cannot check for notes"):
        uninstall(tmp_path, "notes", "--config", config)
    assert pip_calls == []
    assert uninstall(tmp_path, "notes", "--config", config, "--force").stderr.count("warning: ") == 3
    assert len(pip_calls) == 1


@pytest.mark.parametrize(
    ("name", "message"), [("absent", "no plugin named"), ("windlass-auth", "built in"), ("lone", "its file")]
)
def test_only_a_package_can_be_uninstalled(tmp_path, monkeypatch, name, message):
    (tmp_path / "lone.py").write_text("")
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path))
    with pytest.raises(PluginError, match=message):
        uninstall(tmp_path, name, "--force")


@pytest.mark.long
def test_a_package_in_use_is_uninstalled_by_its_own_name(tmp_path, pip_calls, monkeypatch):
    monkeypatch.setattr("windlass.cli.commands.plugins._in_use", lambda _: {"notes": {"runtimes/toy": ["n1"]}})
    assert "until you reinstall it" in uninstall(tmp_path, "Windlass_Notes", "--force").stderr
    assert pip_calls == ["windlass-notes"]


@pytest.mark.long
def test_a_runtime_that_the_configuration_selects_is_kept(tmp_path, pip_calls, monkeypatch):
    runtimes = hookimpl(lambda: [DriverRegistration("toy", dict)], specname="register_runtimes")
    monkeypatch.setattr(sys.modules["windlass_notes"], "register_runtimes", runtimes, raising=False)
    config = tmp_path / "windlass.toml"
    config.write_text('[plugins]\nallowed = ["notes"]\n[plugins.config.windlass-hostagent]\nextra_runtimes = ["toy"]\n')
    with pytest.raises(PluginError, match="the configuration selects runtimes/toy"):
        uninstall(tmp_path, "notes", "--config", config)
    assert "allowed still names notes" in uninstall(tmp_path, "notes", "--config", config, "--force").stderr


@pytest.fixture
def pen(tmp_path, pip_calls, monkeypatch):
    """Add the distribution windlass-pen, which has no kinds and implements another plugin's hook."""
    info = tmp_path / "site" / "windlass_pen-1.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: windlass-pen\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[windlass]\npen = windlass_pen\n")
    source = "from windlass import hookimpl\n@hookimpl(optionalhook=True)\ndef register_pens(): return []\n"
    (info.parent / "windlass_pen.py").write_text(source)
    monkeypatch.syspath_prepend(info.parent)  # clears the importers' caches


@pytest.mark.long
@pytest.mark.usefixtures("pen")
def test_a_plugin_without_kinds_is_uninstalled_without_the_api(tmp_path, pip_calls):
    assert "warning: cannot check for notes.example.org" in uninstall(tmp_path, "pen").stderr
    assert pip_calls == ["windlass-pen"]


@pytest.mark.long
@pytest.mark.usefixtures("pen")
def test_a_plugin_that_an_object_needs_is_kept(tmp_path, pip_calls, windlass_cluster_factory):
    cluster = windlass_cluster_factory(plugins=["notes"], nodes=0, controllers=["notes"])
    for name, needed in {"a": "pen", "b": "pencil"}.items():
        metadata = {"name": name, "annotations": {"windlass.dev/needs-plugin": needed}}
        cluster.apply({"apiVersion": "example.org/v1", "kind": "Note", "metadata": metadata})
    with pytest.raises(PluginError, match=r"uninstalled: it is needed by notes\.example\.org default/a\. Pass"):
        uninstall(tmp_path, "pen", "--kubeconfig", cluster.kubeconfig)
    cluster.delete("notes", "a")
    uninstall(tmp_path, "pen", "--kubeconfig", cluster.kubeconfig)
    assert pip_calls == ["windlass-pen"]
