"""The test kit's control over Jobs and running pods, and what a wait reports when it times out."""

import subprocess
import sys

import pytest

from windlass.apimachinery.meta import is_ready
from windlass.errors import WindlassError

pytestmark = pytest.mark.windlass(virtual_clock=True)

MAIN = {"name": "main", "image": "app:1"}
PROXY = {"name": "proxy", "image": "proxy:1"}
HOOKS = """
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: pre-install}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}}
---
apiVersion: v1
kind: Pod
metadata: {name: smoke, annotations: {helm.sh/hook: test}}
spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
"""


def pod(name, *containers, **spec):
    spec = {"containers": list(containers or [MAIN]), **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def job(name, annotations=None, **spec):
    template = {
        "metadata": {"annotations": annotations},
        "spec": {"containers": [MAIN], "restartPolicy": "Never", **spec},
    }
    spec = {"template": template, "backoffLimit": 0}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


def start(cluster, manifest):
    cluster.apply(manifest)
    return cluster.wait_for("pods", manifest["metadata"]["name"], is_ready)


def statuses(found):
    return {entry["name"]: entry for entry in found["status"]["containerStatuses"]}


def events(cluster, name):
    return {it["reason"]: it["message"] for it in cluster.list("events") if it["involvedObject"]["name"] == name}


def log(cluster, name, **params):
    path = f"/api/v1/namespaces/default/pods/{name}/log"
    return cluster.run(lambda client: client.raw("GET", path, params=params)).body.decode()


def test_complete_jobs_ends_only_jobs_and_hooks(windlass_cluster_factory):
    cluster = windlass_cluster_factory(virtual_clock=True, complete_jobs=True)
    sidecar = job("sidecar", initContainers=[{**PROXY, "restartPolicy": "Always"}])
    failing = job("failing", {"hollow.windlass.dev/exit-code": "3"})
    slow = job("slow", {"hollow.windlass.dev/run-seconds": "600"})
    cluster.apply(HOOKS, sidecar, failing, slow, pod("bare", restartPolicy="Never"))
    for name in ("migrate", "sidecar"):
        cluster.wait_for("jobs", name, lambda it: it["status"]["succeeded"])
    cluster.wait_for("jobs", "failing", lambda it: it["status"]["failed"])
    cluster.wait_for("pods", "smoke", lambda it: it["status"]["phase"] == "Succeeded")
    assert cluster.get("jobs", "slow")["status"]["active"] == 1
    assert cluster.get("pods", "bare")["status"]["phase"] == "Running"


def test_a_wait_for_a_job_names_the_option_and_finish_pod_completes_it(windlass_module_cluster):
    cluster = windlass_module_cluster
    cluster.apply(job("backup"))
    with pytest.raises(TimeoutError, match=r"(?s)status:\n.*  active: 1\n.*SuccessfulCreate.*complete_jobs=True"):
        cluster.wait_for("jobs", "backup", lambda it: it["status"]["succeeded"], seconds=3)
    (running,) = cluster.list("pods", label_selector="job-name=backup")
    cluster.finish_pod(running["metadata"]["name"])
    cluster.wait_for("jobs", "backup", lambda it: it["status"]["succeeded"])


def test_a_timeout_shows_status_events_and_diagnosis(windlass_module_cluster):
    windlass_module_cluster.apply(pod("huge", {**MAIN, "resources": {"requests": {"cpu": "64"}}}))
    with pytest.raises(TimeoutError) as raised:
        windlass_module_cluster.wait_for("pods", "huge", is_ready, seconds=20)
    text = str(raised.value)
    assert "\n  phase: Pending\n" in text
    assert "\nevents:\n  Warning FailedScheduling pod/huge" in text
    assert "\ndiagnosis:\n  error: pod/huge: " in text
    assert "managedFields" not in text
    with pytest.raises(TimeoutError, match=r"does not exist; existing pods: .*huge"):
        windlass_module_cluster.wait_for("pods", "hugo", seconds=1)


def test_a_timeout_shows_an_object_without_status_but_no_secret(windlass_module_cluster):
    windlass_module_cluster.apply("{apiVersion: v1, kind: Secret, metadata: {name: key}, data: {a: c2VjcmV0}}")
    with pytest.raises(TimeoutError, match="type: Opaque") as raised:
        windlass_module_cluster.wait_for("secrets", "key", lambda it: it["data"]["b"], seconds=1)
    assert "c2VjcmV0" not in str(raised.value)


def test_a_failed_pod_has_the_exit_code_and_message(windlass_module_cluster):
    start(windlass_module_cluster, pod("once", MAIN, PROXY, restartPolicy="Never"))
    failed = windlass_module_cluster.fail_pod("once", exit_code=3, message="no database")
    terminated = statuses(failed)["proxy"]["state"]["terminated"]
    assert (terminated["exitCode"], terminated["reason"], terminated["message"]) == (3, "Error", "no database")
    windlass_module_cluster.wait_for("pods", "once", lambda it: it["status"]["phase"] == "Failed")
    with pytest.raises(WindlassError, match="no container is running"):
        windlass_module_cluster.finish_pod("once")


def test_a_killed_container_restarts_with_back_off_and_keeps_its_log(windlass_module_cluster):
    cluster = windlass_module_cluster
    start(cluster, pod("leaky", MAIN, PROXY))
    cluster.write_log("leaky", "one\ntwo\n", "three", container="proxy")
    assert log(cluster, "leaky", container="proxy", tailLines="2") == "two\nthree\n"
    cluster.oom_kill_pod("leaky", container="proxy")
    found = statuses(cluster.wait_for("pods", "leaky", is_ready))
    assert (found["main"]["restartCount"], found["proxy"]["restartCount"]) == (0, 1)
    last = found["proxy"]["lastState"]["terminated"]
    assert (last["exitCode"], last["reason"]) == (137, "OOMKilled")
    assert log(cluster, "leaky", container="proxy", previous="true") == "one\ntwo\nthree\n"
    cluster.fail_pod("leaky", container="proxy")
    cluster.wait_for(
        "pods", "leaky", lambda it: statuses(it)["proxy"]["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    )
    cluster.advance(1)
    assert "BackOff" in events(cluster, "leaky")
    with pytest.raises(WindlassError, match="no container 'prox'; choose one of main, proxy"):
        cluster.fail_pod("leaky", container="prox")


@pytest.mark.parametrize("probe", [None, {"httpGet": {"port": 80}}, {"exec": {"command": ["true"]}}])
def test_readiness_fails_until_it_is_restored(windlass_module_cluster, probe):
    cluster, name = windlass_module_cluster, f"probed-{next(iter(probe or ['none'])).lower()}"
    start(cluster, pod(name, {**MAIN, "readinessProbe": probe}, PROXY))
    assert not is_ready(cluster.fail_readiness(name, container="main", message="HTTP 503"))
    cluster.advance(15)
    found = statuses(cluster.get("pods", name))
    assert (found["main"]["ready"], found["proxy"]["ready"], found["main"]["restartCount"]) == (False, True, 0)
    assert events(cluster, name)["Unhealthy"] == "Readiness probe failed: HTTP 503"
    cluster.restore_readiness(name)
    cluster.wait_for("pods", name, is_ready, seconds=2)


@pytest.mark.long
def test_pods_of_a_child_process_are_controlled(windlass_cluster_factory):
    cluster = windlass_cluster_factory(out_of_process=True, complete_jobs=True, nodes=[{"name": "only", "cpu": 2}])
    assert start(cluster, pod("web", restartPolicy="Never"))["spec"]["nodeName"] == "only"
    cluster.write_log("web", "listening")
    assert log(cluster, "web") == "listening\n"
    assert not is_ready(cluster.fail_readiness("web"))
    cluster.restore_readiness("web")
    cluster.wait_for("pods", "web", is_ready)
    assert statuses(cluster.oom_kill_pod("web"))["main"]["state"]["terminated"]["reason"] == "OOMKilled"
    cluster.apply(job("migrate"))
    cluster.wait_for("jobs", "migrate", lambda it: it["status"]["succeeded"])


@pytest.mark.long
def test_a_failed_test_names_the_option_if_a_job_is_running(tmp_path):
    (tmp_path / "test_chart.py").write_text(
        "def test(windlass_cluster):\n"
        f"    windlass_cluster.apply({job('migrate')})\n"
        "    windlass_cluster.wait_for('jobs', 'migrate', lambda it: it['status']['ready'])\n"
        "    raise RuntimeError('helm timed out')\n"
    )
    done = subprocess.run([sys.executable, "-m", "pytest"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "1 failed" in done.stdout
    assert "Pass complete_jobs=True" in done.stdout
