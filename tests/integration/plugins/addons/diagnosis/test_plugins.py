"""A plugin's failures, as `why`, `plugins info` and `plugins list` show them."""

import json
import sys
from types import ModuleType

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.workloads import core
from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.cli.running_plugins import failure_rows
from windlass.operators import Operator, PermanentError

FAILURE = "ConfigMap default/bad: controllers/options parse raised SystemExit: 2"


@pytest.fixture
def cluster(windlass_cluster_factory, monkeypatch):
    operator = Operator("options", CONFIGMAPS, label_selector="parsed")

    @operator.reconcile
    async def parse(it):
        if it.obj["data"]["options"] == "unknown":
            sys.exit(2)
        if it.obj["data"]["options"] == "unsupported":
            raise PermanentError("that option is not supported")

    module = ModuleType("options")
    module.register_controllers = hookimpl(lambda: [operator.registration()])
    monkeypatch.setitem(sys.modules, "options", module)
    cluster = windlass_cluster_factory(plugins=[module], controllers=["options"], nodes=0, virtual_clock=True)
    cluster.apply(options("bad", "unknown"), options("good", ""), core("Namespace", "other"))
    cluster.advance(15)
    return cluster


def options(name, text):
    return core("ConfigMap", name, {"labels": {"parsed": "yes"}}, data={"options": text})


def why(cluster, *arguments):
    return run_windlass(["why", "--kubeconfig", cluster.kubeconfig, *arguments])


@pytest.mark.parametrize(
    ("arguments", "heading"), [((), "plugin/options"), (("-A",), "plugin/options"), (("cm/bad",), "configmap/bad")]
)
def test_a_failure_is_a_warning_that_names_the_plugin_and_the_call(cluster, arguments, heading):
    result = why(cluster, *arguments)
    assert result.exit_code == 0
    assert result.stdout.startswith(f"warning: {heading}\n  cause: The plugin options has failed")
    assert FAILURE in result.stdout


@pytest.mark.parametrize("arguments", [("-n", "other"), ("cm/good",)])
def test_a_failure_is_not_shown_for_what_it_does_not_concern(cluster, arguments):
    assert why(cluster, *arguments).stdout.startswith("No problems found")


def test_a_corrected_object_has_no_warning(cluster):
    cluster.apply(options("bad", ""))
    cluster.advance(15)
    assert why(cluster).stdout.startswith("No problems found")


def test_a_handlers_own_error_is_a_note(cluster):
    cluster.apply(options("good", "unsupported"))
    cluster.advance(15)
    (note,) = json.loads(why(cluster, "cm/good", "-o", "json").stdout)["notes"]
    assert note["evidence"] == ["options: parse: that option is not supported"]


def test_a_user_who_may_not_read_the_reports_gets_the_event(cluster, tmp_path):
    rules = [{"apiGroups": [""], "resources": ["configmaps", "events"], "verbs": ["get", "list"]}]
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1"}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "read"}
    subjects = [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "tenant"}]
    cluster.apply(
        core("Role", "read", rules=rules) | rbac, core("RoleBinding", "read", roleRef=role, subjects=subjects) | rbac
    )
    config = yaml.safe_load(cluster.kubeconfig.read_text())
    config["users"][0]["user"]["as"] = "tenant"
    (tmp_path / "config").write_text(json.dumps(config))
    result = why(cluster, "--kubeconfig", tmp_path / "config", "cm/bad")
    assert result.exit_code == 0
    assert "options: parse: SystemExit: 2" in result.stdout


def test_the_reports_have_the_failure(cluster):
    assert {row[2] for row in failure_rows(cluster.list("pluginreports"), "options")} == {FAILURE}
    listed = run_windlass(["plugins", "list", "--kubeconfig", cluster.kubeconfig])
    assert f"warning: plugin options: had an error ({FAILURE})" in listed.stderr


def test_plugins_info_names_the_processes_in_which_a_plugin_has_failed(monkeypatch):
    failure = {"call": "run", "message": "run raised KeyError", "since": "2026-01-01T00:00:00Z"}
    plugin = {"name": "windlass-kinds", "state": "failed", "reason": "blocked the event loop", "failures": [failure]}
    report = {"spec": {"process": "manager", "instance": "first:10257", "plugins": [plugin]}}
    monkeypatch.setattr("windlass.cli.running_plugins.read_reports", lambda *_: [report])
    assert run_windlass("plugins info windlass-kinds").stdout.splitlines()[-5:] == [
        "Failed in:          manager first:10257",
        "",
        "PROCESS              SINCE                 FAILURE",
        "manager first:10257  -                     blocked the event loop",
        "manager first:10257  2026-01-01T00:00:00Z  run raised KeyError",
    ]
