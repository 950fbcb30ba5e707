"""Each cause gives one message within a minute, and one when it is over. The diagnosis is the real one."""

import asyncio
import json
from base64 import b64encode
from datetime import UTC, datetime, timedelta

from tests.support.certificates import certificate
from tests.support.workloads import claim, core, ingress, mounting, service, workload
from windlass.api.store_status import StoreStatus
from windlass.apis.resources import INGRESSES, NODES
from windlass_backups.names import BACKUPS, REPOSITORIES
from windlass_diagnosis import examination
from windlass_notify.jobs import JobEnds

CRASH = {"run-seconds": "1", "exit-code": "3"}
NOW, DAY = datetime(2026, 1, 1, tzinfo=UTC), timedelta(days=1)


def why(cluster, **params):
    response = cluster.run(lambda client: client.raw("GET", "/windlass.dev/diagnosis", params=params))
    return json.loads(response.body)["problems"]


def tls_secret(name, days_old, days_left):
    data = {"tls.crt": certificate(NOW - days_old * DAY, NOW + days_left * DAY), "tls.key": "key"}
    return core("Secret", name, data={key: b64encode(value.encode()).decode() for key, value in data.items()})


def job(name, wish, code=0, **spec):
    manifest = workload("Job", name, {"run-seconds": "2", "exit-code": str(code)}, spec={"backoffLimit": 0, **spec})
    return manifest | {"metadata": {"name": name, "annotations": {"windlass.dev/notify": wish} if wish else {}}}


def test_a_crash_loop_and_stuck_rollouts(notified, monkeypatch):
    monkeypatch.setattr(examination, "MAX_PROBLEMS", 1)
    cluster, deadline = notified.start(), {"progressDeadlineSeconds": 10}
    cluster.apply(
        core("Secret", "db", stringData={"password": "hunter2hunter2"}),
        workload(hollow=CRASH, spec={"replicas": 2}, envFrom=[{"secretRef": {"name": "db"}}]),
        workload(name="typo", image="no:1", spec=deadline),
        workload(name="slow", hollow={"start-seconds": "900"}, spec=deadline),
    )
    cluster.advance(1)
    for pod in cluster.list("pods", label_selector="app=web"):
        cluster.write_log(pod["metadata"]["name"], "password hunter2hunter2, card 4111")
    messages = notified.after(59)
    assert messages.keys() == {
        "deployment/web in default: CrashLoop",
        "deployment/typo in default: ImageNotFound",
        "deployment/slow in default: RolloutStuck",
    }
    (problem,) = why(cluster, namespace="default", kind="Deployment", name="typo")
    assert (
        f"Cause: {problem['cause']}\nFix: {problem['fix']}\n" in messages["deployment/typo in default: ImageNotFound"]
    )
    assert "hunter2" not in str(messages)
    assert "4111" not in str(messages)

    notified.change_leader()
    cluster.apply(workload(name="typo", hollow=CRASH, spec=deadline))
    version = cluster.get("notificationtargets", "ops")["metadata"]["resourceVersion"]
    assert notified.after(60) == {}
    assert cluster.get("notificationtargets", "ops")["metadata"]["resourceVersion"] == version

    cluster.apply(workload(), workload(name="slow"))
    cluster.delete("deployments", "typo")
    assert {title: text.partition("\n")[0] for title, text in notified.after(75).items()} == {
        "Resolved: deployment/web in default: CrashLoop": "`windlass why` no longer reports the problem.",
        "Resolved: deployment/slow in default: RolloutStuck": "`windlass why` no longer reports the problem.",
        "Resolved: deployment/typo in default: ImageNotFound": "It has been deleted.",
    }


def test_a_lost_node_is_one_message_and_hides_no_other_fault(notified):
    cluster = notified.start(nodes=2)
    brief = {
        "key": "node.kubernetes.io/unreachable",
        "operator": "Exists",
        "effect": "NoExecute",
        "tolerationSeconds": 5,
    }
    cluster.apply(
        workload(
            name="big", spec={"replicas": 2}, resources={"requests": {"cpu": "5"}}, pod_spec={"tolerations": [brief]}
        ),
        workload("DaemonSet", "agent"),
        claim(),
        workload("StatefulSet", "db", **mounting(persistentVolumeClaim={"claimName": "data"})),
    )
    cluster.advance(10)
    node = cluster.get("pods", "db-0")["spec"]["nodeName"]
    cluster.stop_node(node)
    assert list(notified.after(110)) == [f"node/{node}: NodeNotReady"]
    notified.change_leader()
    cluster.apply(workload(name="big2", resources={"requests": {"cpu": "99"}}))
    assert list(notified.after(90)) == ["deployment/big2 in default: InsufficientResources"]
    assert {"VolumeNodeLost", "StuckTerminating"} < {problem["reason"] for problem in why(cluster)}


def test_backups_certificates_and_disks(notified, monkeypatch):
    cluster = notified.start(disabled=["controllers/volume-backups", "controllers/root-ca-certificate-publisher"])
    warnings = ["the scheduled backup failed: No space left on device"]
    monkeypatch.setattr(StoreStatus, "warnings", lambda _self: warnings)
    short_lived = ingress("short", tls=[{"secretName": "short"}])
    short_lived["metadata"]["annotations"] = {"cert-manager.io/issuer": "ca"}
    repository = {"url": "/mnt/backups", "secretName": "restic", "schedule": "* * * * *"}
    cluster.apply(
        service(),
        claim(),
        claim("other"),
        workload(**mounting(persistentVolumeClaim={"claimName": "data"})),
        workload(name="other", **mounting(persistentVolumeClaim={"claimName": "other"})),
        tls_secret("tls", 80, 10),
        tls_secret("short", 1, 5),
        ingress(tls=[{"secretName": "tls"}]),
        short_lived,
        core(
            "ConfigMap",
            "kube-root-ca.crt",
            {"namespace": "kube-system"},
            data={"ca.crt": certificate(NOW, NOW + 99 * DAY)},
        ),
        core("BackupRepository", "main", apiVersion=REPOSITORIES.api_version, spec=repository),
        core(
            "VolumeBackup", "last", apiVersion=BACKUPS.api_version, spec={"claimName": "data", "repositoryName": "main"}
        ),
    )

    def set_status(resource, name, status, namespace="", **options):
        cluster.run(
            lambda client: client.patch(resource, name, {"status": status}, namespace, subresource="status", **options)
        )

    for name in ("web", "short"):
        address = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
        set_status(INGRESSES, name, address, "default")
    set_status(
        BACKUPS, "last", {"phase": "Failed", "reason": "NoSpace", "message": "s3://id:key@host is full"}, "default"
    )
    filling = {"type": "DiskFilling", "status": "True", "message": "It fills."}
    cluster.apply(core("Node", "disk", spec={"unschedulable": True}))
    ready = {"type": "Ready", "status": "True"}
    set_status(NODES, "disk", {"conditions": [ready, filling]})
    messages = notified.after(50)
    assert messages.keys() == {
        "namespace/kube-system: ClusterBackupFailed",
        "namespace/kube-system: CertificateExpiring",
        "ingress/web in default: CertificateExpiring",
        "persistentvolumeclaim/data in default: BackupFailed",
        "node/disk: DiskFilling",
    }
    assert "(NoSpace): s3://host is full." in messages["persistentvolumeclaim/data in default: BackupFailed"]
    assert "expires at 2026-01-11T00:00:00Z" in messages["ingress/web in default: CertificateExpiring"]

    warnings.clear()
    cluster.apply(tls_secret("tls", 0, 90))
    cluster.delete("nodes", "disk")
    assert notified.after(190).keys() == {
        "Resolved: namespace/kube-system: ClusterBackupFailed",
        "Resolved: ingress/web in default: CertificateExpiring",
        "Resolved: node/disk: DiskFilling",
        "persistentvolumeclaim/other in default: BackupOverdue",
    }


def test_a_job_s_end_is_sent_if_it_asks(notified):
    cluster = notified.start()
    cluster.apply(
        job("good", "true"),
        job("bad", "failure", 3),
        job("gone", "true", ttlSecondsAfterFinished=0),
        job("lost", "true", 3, ttlSecondsAfterFinished=0),
        job("quiet", "failure"),
        job("silent", "", 3),
        job("typo", "json://elsewhere"),
    )
    messages = notified.after(15)
    assert messages.keys() == {
        "job/good in default: Complete",
        "job/bad in default: JobFailed",
        "job/gone in default: Complete",
        "job/lost in default: JobFailed",
    }
    assert "Cause: The Job failed: container main exited with code 3." in messages["job/bad in default: JobFailed"]
    assert [one["object"]["name"] for one in why(cluster) if one["reason"] == "InvalidAnnotation"] == ["typo"]
    assert notified.after(30) == {}  # the TTLs take effect
    notified.change_leader()
    notified.add("new")
    assert notified.after(50) == notified.after(0, "new") == {}
    assert len(cluster.get("notificationtargets", "ops")["status"]["jobs"]) == 2


def test_a_ttl_does_not_delete_a_job_before_its_message_is_stored(notified, monkeypatch):
    cluster = notified.start()
    cluster.advance(5)
    with monkeypatch.context() as patch:
        patch.setattr(JobEnds, "_sync", lambda _self: asyncio.Event().wait())
        cluster.apply(job("brief", "true", ttlSecondsAfterFinished=0))
        assert notified.after(8) == {}
    notified.change_leader()
    assert notified.after(40).keys() == {"job/brief in default: Complete"}
    assert cluster.list("jobs") == []


def test_a_history_limit_does_not_delete_a_job_before_its_message_is_stored(notified, monkeypatch):
    cluster = notified.start()
    template = {key: value for key, value in job("", "true").items() if key in ("metadata", "spec")}
    spec = {"schedule": "@every 5s", "successfulJobsHistoryLimit": 0, "jobTemplate": template}
    with monkeypatch.context() as patch:
        patch.setattr(JobEnds, "_sync", lambda _self: asyncio.Event().wait())
        cron_job = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "brief"}, "spec": spec}
        cluster.apply(cron_job)
        cluster.advance(7)
        cluster.apply(cron_job | {"spec": spec | {"suspend": True}})
        assert notified.after(8) == {}
    notified.change_leader()
    assert [title.endswith("Complete") for title in notified.after(40)] == [True]
    assert cluster.list("jobs") == []


def test_slow_starts_and_rollouts_give_no_message(notified):
    cluster = notified.start()
    for number in (1, 2):
        options = {"image": f"app:{number}", "hollow": {"start-seconds": "20", "stop-seconds": "10"}}
        cluster.apply(
            service(),
            claim(),
            claim("unused"),
            workload(spec={"replicas": 2}, **options, **mounting(persistentVolumeClaim={"claimName": "data"})),
            workload(
                "StatefulSet", "db", readinessProbe={"httpGet": {"port": 80}, "initialDelaySeconds": 20}, **options
            ),
            workload("DaemonSet", "agent", **options),
            workload(
                name="tight", resources={"requests": {"cpu": "5"}}, spec={"strategy": {"type": "Recreate"}}, **options
            ),
            workload(name="worker", hollow={"run-seconds": "12"}),
        )
        assert notified.after(75) == {}


def test_a_target_that_is_down_is_retried_in_order_and_delays_no_other(notified):
    cluster = notified.start()
    notified.add("down")
    notified.add("stuck")
    notified.add("beat", heartbeat=True)
    notified.errors = {"down": "the connection was refused", "stuck": "hangs"}
    titles = []
    for name in ("b", "a"):
        cluster.apply(job(name, "true"))
        titles += notified.after(10)
    assert titles == ["job/b in default: Complete", "job/a in default: Complete"]
    (problem,) = why(cluster)
    assert (problem["object"]["name"], problem["cause"]) == ("down", "Sending to it fails: the connection was refused.")
    assert (notified.pings, "beat" in notified.sent) == (1, False)
    notified.change_leader()
    cluster.advance(10)
    notified.errors = {}
    assert list(notified.after(60, "down")) == titles
    assert [problem["reason"] for problem in why(cluster)] == ["PluginFailed"]  # the crash that `change_leader` causes
    assert (notified.after(0), notified.pings) == ({}, 3)


def run_job(name, namespace, exit_code=0, marker="directory"):
    manifest = job(name, "true", exit_code)
    manifest["metadata"] |= {"namespace": namespace, "labels": {"windlass.dev/run": name}}
    manifest["metadata"]["annotations"][f"windlass.dev/run-{marker}"] = "1"
    return manifest


def test_a_member_s_target_gets_only_the_ends_of_its_namespace(notified):
    cluster = notified.start()
    notified.add("ada", namespaces=["ada"])
    cluster.apply(
        core("Namespace", "ada"),
        run_job("train", "ada", 3),
        run_job("stopped", "ada", marker="cancelled"),
        run_job("other", "default"),
        workload(image="no:1"),
    )
    own = notified.after(60, "ada")
    assert own.keys() == {"job/train in ada: JobFailed", "job/stopped in ada: Cancelled"}
    assert "Files: `windlass runs fetch train -n ada`" in own["job/train in ada: JobFailed"]
    assert "delete" not in own["job/train in ada: JobFailed"]
    assert notified.after(0).keys() == {"job/other in default: Complete", "deployment/web in default: ImageNotFound"}
    cluster.delete("notificationtargets", "ada")
    cluster.apply(run_job("later", "ada"))
    assert notified.after(15).keys() == {"job/later in ada: Complete"}
