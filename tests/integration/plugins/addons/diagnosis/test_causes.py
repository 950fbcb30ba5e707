"""Causes that need time or special nodes, and states that must raise no alarm. tests/e2e/test_diagnosis.py has the others."""

import pytest

from tests.support.misconfigured_applications import policy
from tests.support.workloads import claim, core, ingress, mounting, service, workload
from windlass_diagnosis.checks import finalizers, pods, probes

pytestmark = pytest.mark.windlass(
    virtual_clock=True, config={"windlass-runtime-hollow": {"missing_images": ["missing:1"]}}
)
CRASH = {"run-seconds": "1", "exit-code": "3"}
PROBE = {"httpGet": {"port": 8080}}


def only(case, **params):
    (problem,) = case.diagnose(**params)["problems"]
    return problem


def test_a_slow_start_and_a_rollout_raise_no_alarm(case):
    def version(number):
        options = {"image": f"app:{number}", "hollow": {"start-seconds": "20", "stop-seconds": "10"}}
        storage = mounting(persistentVolumeClaim={"claimName": "data"})
        return [
            workload(spec={"replicas": 2}, **options, **storage),
            workload("StatefulSet", "db", readinessProbe=PROBE | {"initialDelaySeconds": 20}, **options),
            workload("DaemonSet", "agent", **options),
            workload(
                name="tight", resources={"requests": {"cpu": "5"}}, spec={"strategy": {"type": "Recreate"}}, **options
            ),
        ]

    case.apply(service(), claim(), claim("unused"), *version(1), workload("Job", "once", {"run-seconds": "5"}))
    assert "Deployment" in {one["object"]["kind"] for one in case.diagnose()["pending"]}
    assert case.watch(48, step=4) == []
    case.apply(*version(2))
    assert case.watch(88, step=4) == []
    assert case.diagnose()["pending"] == []


def test_a_service_of_a_workload_without_replicas_is_no_problem(case):
    case.apply(service(), workload(spec={"replicas": 0}))
    assert case.watch(20, step=10) == []


def test_a_problem_ends_with_its_cause_though_the_status_still_shows_it(case):
    case.apply(
        workload(envFrom=[{"configMapRef": {"name": "late"}}]),
        workload(name="b", pod_spec={"serviceAccountName": "late"}),
    )
    case.cluster.advance(12)
    assert case.reasons() == [("Deployment", "MissingServiceAccount"), ("Deployment", "MissingConfigMap")]
    case.apply(core("ConfigMap", "late"), core("ServiceAccount", "late"))
    assert case.reasons() == []


def test_the_pods_of_a_previous_template_do_not_count(case):
    case.apply(workload(hollow=CRASH))
    case.cluster.advance(6)
    assert {one["reason"] for one in case.watch(20)} == {"CrashLoop"}
    case.apply(workload(hollow={"start-seconds": "20"}))
    assert case.watch(30, step=5) == []


def test_a_crash_loop_is_reported_while_the_container_runs_too(case):
    case.apply(workload(hollow=CRASH | {"run-seconds": "8"}))
    case.cluster.advance(18)
    assert len(case.watch(40)) == 20


def test_a_stateful_set_that_waits_for_its_broken_pod_says_how_to_replace_it(case):
    case.apply(workload("StatefulSet", image="missing:1"))
    case.cluster.advance(5)
    case.apply(workload("StatefulSet"))
    case.cluster.advance(20)
    assert f"run `windlass delete pod/web-0 -n {case.namespace}`" in only(case)["fix"]


def test_a_probe_that_fails_is_a_note_until_the_start_has_taken_too_long(case, monkeypatch):
    monkeypatch.setattr(probes, "WARNING_SECONDS", 26)
    monkeypatch.setattr(probes, "SLOW_START_SECONDS", 40)
    case.apply(
        workload(hollow={"fail-readiness-probe": "HTTP probe failed with statuscode: 503"}, readinessProbe=PROBE)
    )
    assert case.watch(12, step=4) == []
    assert case.watch(10, step=10) == []
    assert [note["cause"] for note in case.diagnose()["notes"]] == [
        "The readiness probe of container main gets HTTP status 503 for /."
    ]
    case.cluster.advance(10)
    assert (only(case)["reason"], only(case)["severity"]) == ("ReadinessProbeFailed", "warning")
    case.cluster.advance(20)
    assert only(case)["severity"] == "error"
    assert "graceSeconds" not in only(case)


def test_a_crash_loop_that_a_liveness_probe_causes_is_blamed_on_it(case):
    probe = PROBE | {"periodSeconds": 1}
    case.apply(workload(hollow={"fail-liveness-probe": "connection refused"}, livenessProbe=probe))
    case.cluster.advance(20)
    assert only(case)["cause"] == "Container main keeps being restarted because its liveness probe fails."


def test_a_startup_probe_that_allows_too_little_time_is_named_while_the_container_runs_again(case):
    probe = PROBE | {"periodSeconds": 5, "failureThreshold": 4}
    case.apply(workload(hollow={"fail-startup-probe": "connection refused"}, startupProbe=probe))
    assert case.watch(12, step=6) == []
    case.cluster.advance(16)
    assert only(case)["cause"] == "Container main keeps being restarted because its startup probe fails."
    assert "the probe allows 20 s; 1 restart" in only(case)["evidence"]


def test_an_exit_of_its_own_is_not_blamed_on_a_probe_that_has_failed_meanwhile(case):
    hollow = {"fail-liveness-probe": "connection refused", "run-seconds": "3", "exit-code": "0"}
    case.apply(workload(hollow=hollow, livenessProbe=PROBE | {"periodSeconds": 1, "failureThreshold": 30}))
    case.cluster.advance(10)
    assert case.reasons() == [("Deployment", "ExitsImmediately")]


def test_a_pod_without_a_known_cause_is_not_passed_over(case, monkeypatch):
    monkeypatch.setattr(pods, "UNEXPLAINED_SECONDS", 40)
    init = {"initContainers": [{"name": "wait", "image": "app:1"}]}
    case.apply(workload(hollow={"run-seconds.wait": "9000"}, pod_spec=init))
    case.cluster.advance(30)
    assert case.diagnose()["pending"][0]["message"].endswith("init container wait has not finished")
    case.cluster.advance(20)
    assert (only(case)["reason"], only(case)["severity"]) == ("NotReady", "warning")


def test_a_failed_run_is_to_be_fetched_and_not_deleted(case):
    job = workload("Job", hollow=CRASH)
    job["spec"]["backoffLimit"] = 0
    job["metadata"] |= {"labels": {"windlass.dev/run": "web"}, "annotations": {"windlass.dev/run-directory": "/app"}}
    case.apply(job)
    case.cluster.advance(30)
    fix = only(case, kind="Job", name="web")["fix"]
    assert ("`windlass runs fetch web -n " in fix, "delete" in fix) == (True, False)


@pytest.mark.parametrize(("labels", "is_named"), [({}, True), ({"windlass.dev/run": "web"}, False)])
def test_the_failure_policy_is_named_only_if_the_user_wrote_it(case, labels, is_named):
    policy = {"rules": [{"action": "FailJob", "onPodConditions": [{"type": "PodScheduled"}]}]}
    job = workload("Job", hollow=CRASH, spec={"podFailurePolicy": policy})
    job["metadata"]["labels"] = labels
    case.apply(job)
    case.cluster.advance(30)
    problem = only(case, kind="Job", name="web")
    assert problem["cause"] == "The Job failed: container main exited with code 3."
    assert ("PodScheduled" in str(problem["evidence"])) == is_named


def test_a_cron_job_is_reported_until_it_is_changed(case):
    case.apply(workload("CronJob", hollow=CRASH))
    case.cluster.advance(130)
    problem = only(case, kind="CronJob", name="web")
    assert (problem["reason"], problem["cause"]) == (
        "CronJobFailed",
        "Its last run failed: container main exited with code 3.",
    )
    case.apply(workload("CronJob", image="app:2", hollow={"run-seconds": "1"}))
    assert case.reasons() == []


def test_a_job_that_retries_gets_a_warning_and_one_past_its_deadline_an_error(case):
    case.apply(
        workload("Job", "a", CRASH, spec={"backoffLimit": 6}), workload("Job", "b", spec={"activeDeadlineSeconds": 2})
    )
    case.cluster.advance(8)
    late, retrying = case.diagnose()["problems"]
    assert late["cause"] == "The Job did not finish within its deadline of 2 s."
    assert (retrying["severity"], retrying["cause"]) == ("warning", "Container main exited with code 3.")
    failed = case.cluster.list("pods", case.namespace, label_selector="app=a")[0]
    assert only(case, kind="Pod", name=failed["metadata"]["name"])["cause"] == retrying["cause"]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
def test_a_quota_that_requires_resources_is_named_for_every_workload(case, kind):
    case.apply(core("ResourceQuota", "team", spec={"hard": {"requests.cpu": "1"}}))
    case.cluster.advance(2)
    case.apply(workload(kind))
    case.cluster.advance(6)
    assert case.reasons() == [(kind, "QuotaRequiresResources")]


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({"taints": [{"key": "gpu", "effect": "NoSchedule"}]}, "UntoleratedTaint"),
        ({"unschedulable": True}, "NodesCordoned"),
    ],
)
def test_nodes_that_reject_every_pod(case, spec, reason):
    case.cluster.patch("nodes", "node1", {"spec": spec})
    try:
        case.apply(workload())
        case.cluster.advance(8)
        assert case.reasons() == [("Deployment", reason)]
        assert only(case).get("details") == ({"nodePressure": "false"} if "taints" in spec else None)
        assert case.reasons(kind="Node", name="node1") == []
    finally:
        case.cluster.patch("nodes", "node1", {"spec": {"taints": None, "unschedulable": None}})


def test_requests_are_compared_with_what_is_free(case):
    case.apply(workload(name="first", resources={"requests": {"memory": "30Gi"}}))
    case.cluster.advance(2)
    case.apply(
        workload(resources={"requests": {"memory": "4Gi"}}), workload(name="x", pod_spec={"schedulerName": "mine"})
    )
    case.cluster.advance(22)
    large, ignored = case.diagnose()["problems"]
    assert large["cause"] == "The pod requests 4Gi of memory, but no node has more than 2Gi of memory free."
    assert "Did you mean" not in large["fix"]
    assert ignored["reason"] == "NoScheduler"


def test_claims_that_stay_pending_or_cannot_be_deleted(case):
    external = core("StorageClass", case.namespace, apiVersion="storage.k8s.io/v1", provisioner="example.org/disks")
    case.apply(external, claim("external", storageClassName=case.namespace), claim("none", storageClassName=""))
    case.apply(claim("used"), workload(**mounting(persistentVolumeClaim={"claimName": "used"})))
    case.cluster.advance(5)
    case.cluster.delete("persistentvolumeclaims", "used", case.namespace)
    case.cluster.advance(20)
    assert [one["cause"] for one in case.diagnose()["problems"]] == [
        'The provisioner "example.org/disks" has not created a volume.',
        "The claim has no StorageClass, and no free PersistentVolume matches it.",
        "The claim is being deleted, but pods still use it.",
    ]


def test_a_namespace_that_cannot_be_deleted_names_the_object_and_its_finalizer(case):
    case.apply(core("ConfigMap", "held", {"finalizers": ["example.org/hold"]}))
    case.cluster.delete("namespaces", case.namespace)
    case.cluster.advance(30)
    namespace, held = case.diagnose()["problems"]
    assert namespace["reason"] == "StuckNamespace"
    assert "example.org/hold" in namespace["evidence"][-1]
    assert held["cause"] == "The deletion of ConfigMap held waits for the finalizer example.org/hold."


def test_a_finalizer_whose_operator_does_not_run(case):
    held = ["operators.windlass.dev/removed", "operators.windlass.dev/job", "example.org/hold"]
    case.apply(core("ConfigMap", "held", {"finalizers": held}))
    case.cluster.delete("namespaces", case.namespace)
    case.cluster.advance(30)
    ending = "waits for the finalizer operators.windlass.dev/removed, which no plugin handles."
    assert [(problem["reason"], problem["cause"]) for problem in case.diagnose()["problems"]] == [
        ("StuckNamespace", f"The deletion of Namespace {case.namespace} {ending}"),
        ("StuckFinalizer", f"The deletion of ConfigMap held {ending}"),
    ]


def test_an_ingress_with_a_wrong_class_or_port(case):
    nginx = core("IngressClass", "nginx", apiVersion="networking.k8s.io/v1", spec={"controller": "example.org/nginx"})
    case.apply(nginx, workload(), service(), ingress(port=8080, ingressClassName="traefik"))
    case.cluster.advance(6)
    assert [one["cause"] for one in case.diagnose()["problems"]] == [
        'IngressClass "traefik" does not exist.',
        'Its backend, Service "web", has no port 8080.',
    ]


def test_an_autoscaler_without_its_target(case):
    spec = {"maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "wbe"}}
    case.apply(core("HorizontalPodAutoscaler", "web", apiVersion="autoscaling/v2", spec=spec))
    case.cluster.advance(20)
    assert only(case)["cause"] == "It cannot find Deployment wbe."


def test_a_claim_that_is_kept_for_its_clone_names_it(case):
    clone = claim("clone")
    clone["spec"]["dataSource"] = {"kind": "PersistentVolumeClaim", "name": "data"}
    case.apply(claim(), clone, workload(**mounting(persistentVolumeClaim={"claimName": "data"})))
    case.cluster.advance(10)
    is_bound = lambda found: found["status"]["phase"] == "Bound"  # or there is nothing to copy
    case.cluster.wait_for("persistentvolumeclaims", "data", is_bound, namespace=case.namespace)
    (deployment,) = case.cluster.list("deployments", case.namespace)
    case.cluster.delete("deployments", deployment["metadata"]["name"], case.namespace)
    case.cluster.delete("persistentvolumeclaims", "data", case.namespace)
    case.cluster.advance(60)
    problem = only(case)
    assert problem["reason"] == "CopyInProgress"
    assert "until claim clone is bound" in problem["cause"]


def test_a_config_map_in_another_namespace_is_pointed_out(case):
    case.cluster.apply(core("ConfigMap", "misplaced"))
    case.apply(workload(envFrom=[{"configMapRef": {"name": "misplaced"}}]))
    case.cluster.advance(10)
    assert only(case)["evidence"][-1].startswith("one of that name is in namespace default")


def test_a_policy_that_opens_the_port_of_the_service_instead_of_the_pods(case):
    case.apply(workload(), service(), policy("web", "web", "ingress", {"ports": [{"port": 80}]}))
    case.cluster.advance(20)
    assert only(case)["cause"] == "NetworkPolicy web lets no other pod connect to port 8080 of its pods."
    case.apply(policy("web", "web", "ingress", {"ports": [{"port": 8080}]}))
    assert case.reasons() == []


def test_a_service_that_lacks_its_selector(case):
    case.apply(workload(), core("Service", "web", spec={"ports": [{"port": 80}]}))
    case.cluster.advance(25)
    assert only(case)["fix"].endswith("app=web.")
    case.apply(service())
    case.cluster.advance(2)
    assert case.reasons() == []


def test_a_worker_that_exits_after_its_work_gets_only_a_note(case):
    case.apply(workload(hollow={"run-seconds": "60"}))
    case.cluster.advance(125)
    assert case.watch(20, step=5) == []
    assert [note["reason"] for note in case.diagnose()["notes"]] == ["ExitsImmediately"]


@pytest.mark.parametrize("obj", [{"kind": "Namespace"}, {"kind": "Widget", "status": "any shape"}])
def test_only_a_namespace_that_reports_them_has_remaining_finalizers(obj):
    assert finalizers._remaining_finalizers(obj) == []
