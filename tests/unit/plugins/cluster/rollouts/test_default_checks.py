"""An upgrade names the pods, claims and settings that the checks which are now always on would stop."""

import os
from types import SimpleNamespace

import pytest

from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass_auth.rbac.builders import BOOTSTRAPPING
from windlass_cluster.rollouts.machine import inspection
from windlass_cluster.rollouts.upgrade.defaults import claim_writers, conflicts, pod_specs
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE, Survey

MAPPED = {"hostAliases": [{"ip": "::ffff:192.0.2.1"}]}
RESTARTED = {"resizePolicy": [{"restartPolicy": "RestartContainer"}]}
STATUS = {"apiGroups": ["resource.k8s.io"], "resources": ["resourceclaims/status"], "verbs": ["update"]}
DRIVER = STATUS | {"resources": ["resourceclaims/driver"], "verbs": ["associated-node:patch"]}
BINDING = STATUS | {"resources": ["resourceclaims/binding"]}
ALL = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}


def found(check, *, joined=False, **collections):
    assert check.find in conflicts.CHECKS
    api = SimpleNamespace(get=lambda path: {"items": collections.get(path.rpartition("/")[2])})
    return list(check.find(Survey(SimpleNamespace(joined=joined), None, api)))


def owned(owner, spec, status=None, name="db-0", **metadata):
    version, _, kind = owner.rpartition(" ")
    references = [{"apiVersion": version, "kind": kind, "name": "db", "uid": "1", "controller": True}] if owner else []
    metadata |= {"namespace": "shop", "name": name, "uid": name, "ownerReferences": references}
    return {"metadata": metadata, "spec": spec, "status": status}


@pytest.mark.parametrize("spec", [MAPPED, {"initContainers": [RESTARTED]}])
def test_an_operator_is_named_once_and_each_static_pod(spec):
    (message,) = found(pod_specs, pods=[owned("example.com/v1 Database", spec, name=name) for name in "ab"])
    assert message.startswith("pod shop/a could not be created again: spec.")
    assert "Correct the Database db" in message
    messages = found(pod_specs, pods=[owned("v1 Node", spec, name=name) for name in "ab"])
    assert ["Correct its file on node db" in message for message in messages] == [True, True]
    jobs = [owned("example.com/v1 Database", {"template": {"spec": spec}}, {"active": count}) for count in (0, 1)]
    assert [len(found(pod_specs, jobs=[job])) for job in jobs] == [0, 1]


@pytest.mark.parametrize(
    "pod",
    [
        owned("", MAPPED),
        owned("apps/v1 ReplicaSet", MAPPED),
        owned("v1 Node", {"hostAliases": [{"ip": "FD00::1"}]}),
        owned("v1 Node", {"initContainers": [RESTARTED | {"restartPolicy": "Always"}]}),
        owned("v1 Node", MAPPED, {"phase": "Succeeded"}),
        owned("v1 Node", MAPPED, annotations={ACCEPTED: RELEASE}),
    ],
)
def test_other_pods_are_not_named(pod):
    assert found(pod_specs, pods=[pod]) == []


@pytest.mark.parametrize(("partition", "template", "count"), [(1, {}, 1), (0, {}, 0), (1, MAPPED, 0)])
def test_a_partition_that_keeps_an_invalid_revision_is_named(partition, template, count):
    spec = {"updateStrategy": {"rollingUpdate": {"partition": partition}}, "template": {"spec": template}}
    sets = [{"metadata": {"uid": "1"}, "spec": spec}]
    messages = found(pod_specs, pods=[owned("apps/v1 StatefulSet", MAPPED)], statefulsets=sets)
    assert ["Finish the rollout of the StatefulSet db" in message for message in messages] == [True] * count


def test_a_worker_leaves_the_pods_to_the_control_planes():
    assert found(pod_specs, joined=True, pods=[owned("v1 Node", MAPPED)]) == []


def claim_messages(rules, manager="windlass-manager", labels=None, role_kind="ClusterRole"):
    fields = [{"manager": manager, "fieldsV1": {"f:status": {"f:allocation": {}}}}]
    claim = owned("", {}, {"devices": [{"driver": "gpu"}]}, managedFields=fields)
    namespace = {"namespace": "dra"} if role_kind == "Role" else {}
    role = {"metadata": {"name": "driver", **namespace}, "rules": rules}
    binding = {"metadata": {"labels": labels, **namespace}, "roleRef": {"kind": role_kind, "name": "driver"}}
    binding["subjects"] = [{"kind": "ServiceAccount", "namespace": "dra", "name": "driver"}]
    roles = {f"{role_kind.lower()}s": [role], f"{role_kind.lower()}bindings": [binding]}
    return found(claim_writers, resourceclaims=[claim], **roles)


@pytest.mark.parametrize("role_kind", ["ClusterRole", "Role"])
@pytest.mark.parametrize("rules", [[STATUS], [STATUS, BINDING, DRIVER | {"resourceNames": ["other"]}]])
def test_a_driver_without_its_permission_is_named(rules, role_kind):
    (message,) = claim_messages(rules, role_kind=role_kind)
    assert message.startswith("resourceclaim shop/db-0: the driver gpu could no longer write the status")
    assert "dra/driver" in message


@pytest.mark.parametrize("rules", [[STATUS, DRIVER], [STATUS, ALL], [ALL], [STATUS | {"verbs": ["get"]}]])
def test_a_driver_that_keeps_working_is_not_named(rules):
    assert claim_messages(rules) == []


def test_another_scheduler_needs_its_permission():
    (message,) = claim_messages([STATUS, DRIVER], "volcano")
    assert "update on resourceclaims/binding" in message
    assert claim_messages([STATUS, DRIVER, BINDING], "volcano") == []
    assert claim_messages([STATUS], "kube-scheduler", {BOOTSTRAPPING: "rbac-defaults"}) == []


@pytest.mark.long
def test_removed_settings_are_named(tmp_path, monkeypatch):
    monkeypatch.setenv(FILE_VARIABLE, str(tmp_path / "plugins.json"))
    config = tmp_path / "config.toml"
    config.write_text(
        "hostagent.verify_pull_credentials = true\n"
        "plugins.config.windlass-admission.strict_validation = true\n"
        "plugins.config.windlass-devices-claims.granular_status_authorization = true\n"
    )
    with pytest.raises(SystemExit) as stopped:
        inspection.main(os.devnull, str(config))
    assert "delete strict_validation from the configuration file" in stopped.value.code
    assert "delete granular_status_authorization from the configuration file" in stopped.value.code
    assert "hostagent.verify_pull_credentials is unknown; delete it" in stopped.value.code
