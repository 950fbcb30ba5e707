"""How `restore-cluster` ends."""

from contextlib import nullcontext
from unittest.mock import AsyncMock

import pytest

from tests.support.backup_cluster import manifest
from tests.support.command_line import run_windlass
from tests.support.pods import pod_manifest
from windlass.commands import DataDir
from windlass.objects import has_condition
from windlass_backups.cluster.preparing import Prepared
from windlass_backups.commands import kept_claims, restore_cluster, restored_claims, restored_workloads
from windlass_backups.restic.repository import Repository
from windlass_backups.writers.identity import DRILL, STANDBY, Writer


def workload(kind, name, *, pod=None, **spec):
    template = {"metadata": {"labels": {"app": name}}, "spec": pod_manifest(name, **pod or {})["spec"]}
    selector = {} if kind == "Job" else {"selector": {"matchLabels": {"app": name}}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    return manifest(kind, name, "default", version, spec={"template": template, **selector, **spec})


def test_workloads_are_listed_with_the_cause_of_each_failure(windlass_cluster, capsys, monkeypatch):
    monkeypatch.setattr("windlass_diagnosis.checks.scheduling.ATTEMPT_SECONDS", -1)  # report a new pod too
    cluster = windlass_cluster
    task = workload("Deployment", "task")
    exits = {"windlass.dev/restart-limits": "task=0", "hollow.windlass.dev/run-seconds": "0"}
    task["spec"]["template"]["metadata"]["annotations"] = exits
    task["spec"]["template"]["spec"]["containers"][0]["name"] = "task"
    cluster.apply(
        task,
        workload("Deployment", "web", replicas=2),
        workload("Deployment", "idle", replicas=0),
        workload("Job", "paused", pod={"restartPolicy": "Never"}, suspend=True),
        pod_manifest("bare"),
        pod_manifest("ended", restartPolicy="Never"),
    )
    cluster.wait_for("pods", "ended", lambda pod: pod["status"]["phase"] == "Running")
    cluster.finish_pod("ended")
    cluster.wait_for("deployments", "task", lambda found: has_condition(found, "Completed"))
    assert cluster.run(lambda client: restored_workloads.follow_workloads(client, 60))
    running = ["deployment default/web: runs, 2 of 2 pods are ready", "pod default/bare: runs, 1 of 1 pods are ready"]
    assert capsys.readouterr().out.splitlines() == [*running, "2 of 2 workloads run"]

    cluster.apply(workload("StatefulSet", "db", pod={"nodeSelector": {"disk": "ssd"}}))
    cluster.wait_for("pods", "db-0", lambda pod: pod["status"].get("conditions"))
    assert not cluster.run(lambda client: restored_workloads.follow_workloads(client, 0))
    *lines, failure, total = capsys.readouterr().out.splitlines()
    assert (lines, total) == (running, "2 of 3 workloads run")
    assert failure.startswith("statefulset default/db: does not run, 0 of 1 pods are ready.")
    assert "`nodeSelector` disk=ssd" in failure


async def test_only_replaceable_pods_that_wait_for_a_restored_image_are_deleted(monkeypatch):
    def pod(name, image="windlass.internal/shop/app:1", reason="ImagePullBackOff", owner="ReplicaSet"):
        metadata = {"name": name, "namespace": "shop", "uid": name}
        metadata["ownerReferences"] = [{"kind": owner, "controller": True}]
        statuses = [{"image": image, "state": {"waiting": {"reason": reason}}}]
        return {"metadata": metadata, "status": {"containerStatuses": statuses}}

    pods = [pod("waits"), pod("job", owner="Job"), pod("public", "postgres"), pod("starts", reason="ContainerCreating")]
    monkeypatch.setattr(restored_workloads, "items", AsyncMock(return_value=pods))
    client = AsyncMock()
    await restored_workloads._retry_pulls(client)
    assert [call.args[1] for call in client.delete.call_args_list] == ["waits"]


EGRESS = "windlass.dev/allowed-egress"


@pytest.fixture
def restore_again(monkeypatch, tmp_path):
    """Run the command on a data directory whose store is restored already."""

    def run(*options, has_images=True, claims=([], []), all_run=True, losses=(), egress="none"):
        run.client = AsyncMock()
        run.client.get.return_value = {"metadata": {"annotations": {EGRESS: egress}}}
        monkeypatch.setattr(restore_cluster, "_windlass", lambda *_, **__: None)
        monkeypatch.setattr(restore_cluster, "load_kubeconfig", lambda _path: None)
        monkeypatch.setattr(restore_cluster, "Client", lambda _transport: nullcontext(run.client))
        monkeypatch.setattr(restore_cluster, "read_writer", AsyncMock(return_value=Writer("uid")))
        monkeypatch.setattr(restored_workloads, "restore_images", AsyncMock(return_value=has_images))
        monkeypatch.setattr(restored_claims, "follow_claims", AsyncMock(return_value=claims))
        monkeypatch.setattr(restored_workloads, "follow_workloads", AsyncMock(return_value=all_run))
        monkeypatch.setattr(kept_claims, "check_kept_claims", AsyncMock(return_value=True))
        repository = Repository(str(tmp_path), {"password": "secret"})
        standby = DRILL if "--drill" in options else STANDBY
        restore_cluster._restore_store(repository, Prepared(b"", "sqlite", [], losses), standby, DataDir(tmp_path))
        (tmp_path / "password").write_text("secret")
        paths = [tmp_path, "--password-file", tmp_path / "password", "--data-dir", tmp_path]
        return run_windlass(["volumes", "restore-cluster", *paths, *options])

    return run


@pytest.mark.parametrize("options", [[], ["--strict"], ["--drill"]])
def test_a_complete_restore_succeeds(restore_again, options):
    result = restore_again(*options)
    assert result.exit_code == 0
    assert "not everything" not in result.stderr


@pytest.mark.parametrize(
    ("options", "stored", "patched", "line"),
    [
        ([], "none", [], "egress is blocked: pods reach nothing outside the cluster."),
        (["--allow-egress=all"], "none", [None], "egress is allowed"),
        (["--allow-egress=192.0.2.7"], "none system-pods", ["192.0.2.7/32 system-pods"], "except 192.0.2.7/32"),
        ([], "192.0.2.0/24", ["none"], "egress is blocked"),
    ],
)
def test_a_repeated_drill_gets_the_egress_that_it_asks_for(restore_again, options, stored, patched, line):
    assert line in restore_again("--drill", *options, egress=stored).stdout
    calls = restore_again.client.patch.call_args_list
    assert [call.args[2]["metadata"]["annotations"][EGRESS] for call in calls] == patched


@pytest.mark.parametrize(
    ("options", "message"),
    [(["--allow-egress=all"], "needs --drill"), (["--drill", "--allow-egress=mail.test"], "give a range such as")],
)
def test_a_wrong_request_for_egress_is_rejected(restore_again, options, message):
    result = restore_again(*options)
    assert result.exit_code == 2
    assert message in result.stderr


@pytest.mark.parametrize(
    "fault", [{"has_images": False}, {"claims": ([], ["shop/lost"])}, {"all_run": False}, {"losses": ["db is empty"]}]
)
@pytest.mark.parametrize(
    ("options", "exit_code", "message"),
    [
        ([], 1, "accept it with --allow-partial"),
        (["--strict"], 1, "not everything came back"),
        (["--drill"], 1, "the drill has failed"),
        (["--allow-partial"], 0, "warning: the cluster runs, but not everything came back"),
    ],
)
def test_an_incomplete_restore_fails_unless_it_is_allowed(restore_again, fault, options, exit_code, message):
    result = restore_again(*options, **fault)
    assert result.exit_code == exit_code
    assert message in result.stderr
    assert ("db is empty" in result.output) == ("losses" in fault)


def test_a_claim_that_is_still_being_restored_is_always_an_error(restore_again):
    result = restore_again("--allow-partial", claims=(["shop/waits"], []))
    assert result.exit_code == 1
    assert "goes on restoring these claims when it can: shop/waits" in result.stderr
