"""The plugin alone: no cluster is needed."""

import pluggy
import pytest
from windlass_require_labels.plugin import Hooks, RequireLabels, add_hooks

from windlass import AdmissionRequest, DriverContext, InvalidError, UserInfo, hookimpl


def request(labels, owners=(), old=None, subresource=""):
    obj = {"metadata": {"name": "web", "labels": labels, "ownerReferences": list(owners)}}
    return AdmissionRequest(
        "CREATE" if old is None else "UPDATE",
        "apps",
        "v1",
        "Deployment",
        "deployments",
        subresource,
        "default",
        "web",
        obj,
        None if old is None else {"metadata": {"name": "web", "labels": old}},
        UserInfo("ann"),
        False,
        None,
        [],
    )


def test_a_missing_label_is_rejected_and_named():
    with pytest.raises(InvalidError, match="'team'"):
        RequireLabels(DriverContext(config={"labels": ["team"]})).validate(request({}))


def test_labelled_and_owned_workloads_pass():
    plugin = RequireLabels(DriverContext(config={"labels": ["team"]}))
    plugin.validate(request({"team": "a"}))
    plugin.validate(request({}, owners=[{"kind": "ReplicaSet"}]))


def test_an_update_may_not_remove_a_label():
    plugin = RequireLabels(DriverContext(config={"labels": ["team"]}))
    with pytest.raises(InvalidError, match="'team'"):
        plugin.validate(request({}, old={"team": "a"}))
    plugin.validate(request({"team": "b"}, old={"team": "a"}))


def test_existing_unlabelled_workloads_and_status_writes_pass():
    plugin = RequireLabels(DriverContext(config={"labels": ["team"]}))
    plugin.validate(request({"tier": "x"}, old={}))
    plugin.validate(request({}, old={"team": "a"}, subresource="status"))


def test_another_plugin_can_exempt_a_workload(monkeypatch):
    class Exemptions:
        @hookimpl
        def exempt_from_required_labels(self, request):
            return request.name == "web"

    monkeypatch.setattr(Hooks, "relay", None)  # restored after the test
    manager = pluggy.PluginManager("windlass")
    manager.register(Exemptions())
    add_hooks(manager)
    RequireLabels(DriverContext(config={"labels": ["team"]})).validate(request({}))
