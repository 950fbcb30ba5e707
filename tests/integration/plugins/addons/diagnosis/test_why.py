"""`windlass why`: its text and its exit status."""

import json

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.workloads import service, workload

pytestmark = pytest.mark.windlass(virtual_clock=True)


def why(case, *arguments):
    return run_windlass(["why", "--kubeconfig", str(case.cluster.kubeconfig), *arguments])


def test_an_error_is_printed_with_its_evidence_and_its_fix(case):
    case.apply(workload(pod_spec={"serviceAccountName": "robot"}), workload(name="fine"))
    case.cluster.advance(5)
    result = why(case, "deploy/web", "-n", case.namespace)
    assert result.exit_code == 1
    assert result.stdout.splitlines() == [
        "error: deployment/web",
        f'  cause: ServiceAccount "robot" does not exist in namespace {case.namespace}.',
        f'         | error looking up service account {case.namespace}/robot: serviceaccount "robot" not found',
        "  fix:   Correct `serviceAccountName`, or create the ServiceAccount with `windlass apply`.",
    ]
    assert f"error: deployment/web -n {case.namespace}\n" in why(case, "-A").stdout
    assert json.loads(why(case, "-n", case.namespace, "-o", "json").stdout) == case.diagnose()
    healthy = why(case, "deployment", "fine", "-n", case.namespace)
    assert (healthy.exit_code, healthy.stdout) == (0, "No problems found in deployment.apps/fine.\n")
    assert "only simulates containers" in healthy.stderr


def test_a_name_alone_finds_whatever_has_it(case):
    broken = workload(name="lone", pod_spec={"serviceAccountName": "robot"})
    case.apply(broken, workload("StatefulSet", "node"), service("node"))
    case.cluster.advance(5)
    assert why(case, "lone", "-n", case.namespace).stdout.startswith("error: deployment/lone\n")
    assert why(case, "lone").stdout.startswith(f"error: deployment/lone -n {case.namespace}\n")
    assert 'is named "lone"' in why(case, "lone", "-n", "default").stderr
    assert "error: deployment/lone" in why(case, case.namespace).stdout
    assert why(case, "node", "-n", case.namespace).stdout == "No problems found in statefulset/node, service/node.\n"
    assert why(case, "node1").stdout == "No problems found in node/node1.\n"


def test_what_is_starting_is_not_called_healthy(case):
    case.apply(workload("Pod", hollow={"start-seconds": "30"}))
    case.cluster.advance(5)
    result = why(case, "-n", case.namespace)
    assert (result.exit_code, result.stdout.splitlines()[0]) == (0, "No problem is known, but not everything is ready:")


def test_an_incomplete_diagnosis_has_an_exit_status_of_its_own(case, tmp_path):
    config = yaml.safe_load(case.cluster.kubeconfig.read_text())
    config["users"][0]["user"]["as"] = "nobody"
    (tmp_path / "config").write_text(json.dumps(config))
    result = why(case, "--kubeconfig", str(tmp_path / "config"))
    assert (result.exit_code, result.stdout) == (
        3,
        "No problems found in namespace default, as far as it could be checked.\n",
    )
    assert "not checked: pods: " in result.stderr


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (["deployment/absent"], 1, 'deployments "absent" not found in namespace default'),
        (["-n", "absent"], 1, 'namespaces "absent" not found'),
        (["absent"], 1, 'in namespace default is named "absent"'),
        (["a,b=c", "-A"], 1, 'in any namespace is named "a,b=c"'),
        (["deployments"], 2, "name one object"),
        (["deployment/web", "-A"], 2, "use -n instead of -A"),
    ],
)
def test_mistakes_are_explained(case, arguments, code, message):
    result = why(case, *arguments)
    assert result.exit_code == code
    assert message in result.stderr


def test_a_problem_does_not_hide_what_is_starting(case):
    service = {"selector": {"app": "missing"}, "ports": [{"port": 80}]}
    case.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "lone"}, "spec": service})
    case.cluster.advance(120)
    case.apply(workload("Pod", hollow={"start-seconds": "30"}))
    case.cluster.advance(5)
    result = why(case, "-n", case.namespace)
    assert "service/lone" in result.stdout
    assert "not ready yet: pod/" in result.stderr
