"""The route's parameters, and what callers with few permissions get."""

import json
import subprocess
import sys

import pytest

from tests.support.workloads import claim, core, ingress, mounting, service, workload
from windlass.errors import BadRequestError, NotFoundError
from windlass_diagnosis import reader

pytestmark = pytest.mark.windlass(virtual_clock=True)
CRASH = {"run-seconds": "1", "exit-code": "3"}


def grant(case, role="", rules=()):
    """Give the user `dev` a ClusterRole, or rules, in the namespace."""
    group = "rbac.authorization.k8s.io"
    reference = {"apiGroup": group, "kind": "ClusterRole" if role else "Role", "name": role or "dev"}
    subjects = [{"apiGroup": group, "kind": "User", "name": "dev"}]
    case.apply(
        core("Role", "dev", apiVersion=f"{group}/v1", rules=list(rules)),
        core("RoleBinding", "dev", apiVersion=f"{group}/v1", roleRef=reference, subjects=subjects),
    )


def skipped(result):
    return {one["resource"] for one in result["skipped"]}


def test_a_cause_is_reported_once_for_the_workload(case):
    sources = [{"configMapRef": {"name": "settings"}}]
    case.apply(core("ConfigMap", "setting"), workload(spec={"replicas": 3}, envFrom=sources))
    case.cluster.advance(10)
    result = case.diagnose()
    (problem,) = result["problems"]
    assert problem["object"] == {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "namespace": case.namespace,
        "name": "web",
    }
    assert (problem["severity"], problem["reason"]) == ("error", "MissingConfigMap")
    assert problem["cause"] == f'ConfigMap "settings" does not exist in namespace {case.namespace}.'
    assert problem["fix"].startswith('Did you mean "setting"?')
    assert result["skipped"] == []
    assert problem in case.diagnose(namespace="")["problems"]


def test_an_object_gets_the_problems_of_what_it_depends_on(case):
    case.apply(
        claim(storageClassName="absent"),
        workload(**mounting(persistentVolumeClaim={"claimName": "data"})),
        service(),
        workload(name="other", hollow=CRASH),
    )
    case.cluster.advance(15)
    expected = [("PersistentVolumeClaim", "MissingStorageClass")]
    for kind in ("Deployment", "service", "deployment.apps"):
        assert case.reasons(kind=kind, name="web") == expected
    assert case.reasons(kind="Namespace", name=case.namespace) == [("Deployment", "CrashLoop"), *expected]
    pod = case.cluster.list("pods", case.namespace, label_selector="app=other")[0]
    assert case.reasons(kind="Pod", name=pod["metadata"]["name"]) == [("Deployment", "CrashLoop")]
    assert case.reasons(kind="ServiceAccount", name="default") == []


@pytest.mark.parametrize(
    ("params", "error", "message"),
    [
        ({"kind": "Deployment"}, BadRequestError, "kind and name must be given together"),
        ({"kind": "Nonsense", "name": "x"}, BadRequestError, "no kind 'Nonsense'"),
        ({"kind": "Pod", "name": "x", "namespace": ""}, BadRequestError, "add the parameter namespace"),
        ({"kind": "Pod", "name": "x"}, NotFoundError, 'pods "x" not found in namespace case-'),
        ({"namespace": "absent"}, NotFoundError, 'namespaces "absent" not found'),
        ({"namespace": ".."}, NotFoundError, 'namespaces ".." not found'),
        ({"kind": "Node", "name": "node1/status"}, NotFoundError, 'nodes "node1/status" not found'),
    ],
)
def test_bad_parameters_are_rejected(case, params, error, message):
    with pytest.raises(error, match=message):
        case.diagnose(**params)


def test_a_user_without_permissions_learns_nothing(case):
    case.apply(workload(hollow=CRASH))
    case.cluster.advance(15)
    for params in ({}, {"namespace": ""}, {"kind": "Deployment", "name": "web"}, {"kind": "Deployment", "name": "no"}):
        result = case.diagnose(user="dev", **params)
        assert result["problems"] == []
        assert "deployments" in skipped(result)
        assert all("forbidden" in one["message"] for one in result["skipped"])


def test_a_viewer_gets_a_complete_result_for_a_healthy_namespace(case):
    grant(case, "view")
    case.apply(workload(), service())
    case.cluster.advance(30)
    assert case.diagnose(user="dev") == {"problems": [], "pending": [], "skipped": [], "simulated": True}


def test_secrets_are_neither_revealed_nor_reported_as_missing_without_permission(case):
    grant(case, "view")
    variable = {"name": "P", "valueFrom": {"secretKeyRef": {"name": "login", "key": "password"}}}
    case.apply(
        core("Secret", "login", stringData={"hidden-key": "hidden-value"}),
        workload(env=[variable]),
        service(),
        ingress(tls=[{"secretName": "absent"}]),
    )
    case.cluster.advance(10)
    as_admin, as_viewer = case.diagnose(), case.diagnose(user="dev")
    assert "hidden-key" in json.dumps(as_admin)
    assert "hidden-value" not in json.dumps(as_admin)
    assert ("Ingress", "MissingCertificate") in case.reasons()
    assert "hidden" not in json.dumps(as_viewer)
    assert [one["reason"] for one in as_viewer["problems"]] == ["MissingSecretKey"]  # the pod's status shows it
    assert skipped(as_viewer) == {"secrets", "ingressclasses"}


def test_logs_and_nodes_need_their_own_permissions(case):
    grant(
        case,
        rules=[
            {"apiGroups": ["", "apps"], "resources": ["pods", "replicasets", "deployments"], "verbs": ["get", "list"]}
        ],
    )
    case.apply(workload(hollow=CRASH), workload(name="large", resources={"requests": {"cpu": "500"}}))
    case.cluster.advance(15)
    result = case.diagnose(user="dev")
    large, crashing = result["problems"]
    assert large["cause"] == "The pod requests 500 CPUs, more than any node has free."
    assert "node1" not in json.dumps(large)
    assert len(crashing["evidence"]) == 1
    assert {"pods/log", "nodes"} <= skipped(result)


def test_requests_to_nodes_are_limited(case, monkeypatch):
    monkeypatch.setitem(reader.MAX_NODE_REQUESTS, "log", 0)
    case.apply(workload(hollow=CRASH))
    case.cluster.advance(15)
    result = case.diagnose()
    assert [one["reason"] for one in result["problems"]] == ["CrashLoop"]
    assert result["skipped"] == [{"resource": "pods/log", "message": f"only 0 pods were queried; {reader.NARROW}"}]


def test_loading_the_plugin_imports_neither_the_checks_nor_the_client():
    code = "import sys, windlass_diagnosis.plugin; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert not {"aiohttp", "click", "windlass_diagnosis.checks", "windlass_diagnosis.reader"} & set(modules)
