"""What a node reports in Events: kills of a server's workers, and the responses of probes."""

import json

import pytest

from tests.integration.plugins.addons.diagnosis.test_route import grant
from tests.support.workloads import core, workload
from windlass_diagnosis.checks import exits

pytestmark = pytest.mark.windlass(virtual_clock=True)


def report(case, reason, message):
    """Record an Event about the container of the pod `web`, as its node would."""
    case.cluster.advance(2)
    uid = case.cluster.get("pods", "web", case.namespace)["metadata"]["uid"]
    about = {
        "kind": "Pod",
        "namespace": case.namespace,
        "name": "web",
        "uid": uid,
        "fieldPath": "spec.containers{main}",
    }
    case.apply(core("Event", reason.lower(), involvedObject=about, type="Warning", reason=reason, message=message))


def test_a_killed_worker_is_reported_for_a_while_though_the_pod_is_ready(case, monkeypatch):
    case.apply(workload("Pod", resources={"limits": {"memory": "32Mi"}}))
    report(case, "ProcessOOMKilled", "killed")
    (problem,) = case.diagnose()["problems"]
    assert (problem["reason"], problem["severity"]) == ("OutOfMemory", "warning")
    assert problem["cause"].endswith("for lack of memory. Its limit is 32Mi.")
    monkeypatch.setattr(exits, "OOM_SECONDS", 5)
    assert case.watch(10, step=10) == []


def test_a_killed_worker_is_reported_without_a_limit_too(case):
    case.apply(workload("Pod"))
    report(case, "ProcessOOMKilled", "killed")
    (problem,) = case.diagnose()["problems"]
    assert problem["cause"].endswith("It has no limit, and its node ran out.")


def test_a_pod_at_its_limit_on_processes_is_reported_for_a_while(case, monkeypatch):
    case.apply(workload("Pod"))
    report(case, "ProcessLimitReached", "its limit of 250")
    (problem,) = case.diagnose()["problems"]
    assert (problem["reason"], problem["evidence"]) == ("TooManyProcesses", ["pod web: its limit of 250"])
    monkeypatch.setattr(exits, "OOM_SECONDS", 5)
    assert case.watch(10, step=10) == []


def test_a_probe_is_shown_with_its_response_and_the_error_that_it_causes(case):
    hollow = {"fail-readiness-probe": "HTTP probe failed with statuscode: 500"}
    options = {"readinessProbe": {"httpGet": {"port": 80}}, "envFrom": [{"secretRef": {"name": "login"}}]}
    case.apply(core("Secret", "login", stringData={"TOKEN": "hush"}), workload("Pod", hollow=hollow, **options))
    report(case, "ProbeResponse", "Readiness probe got status 500: rejected hush")
    request = ["ERROR no such table: users", '10.0.0.1 - "GET / HTTP/1.1" 500 -']
    case.cluster.write_log("web", *request * 3, namespace=case.namespace)
    case.cluster.advance(18)
    (problem,) = case.diagnose()["problems"]
    assert problem["cause"] == "The readiness probe of container main gets HTTP status 500 for /."
    assert problem["evidence"][1:] == ["response: rejected <hidden>", "log: ERROR no such table: users"]
    grant(case, "view")
    assert "hush" not in json.dumps(case.diagnose(user="dev"))
