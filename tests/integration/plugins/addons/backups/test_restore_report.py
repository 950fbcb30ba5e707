"""How `restore-cluster` ends."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.backup_cluster import manifest
from tests.support.command_line import run_windlass
from tests.support.pods import pod_manifest
from windlass.errors import BackupError
from windlass_backups.commands import kept_claims, restore_cluster, restored_claims, restored_workloads
from windlass_backups.writers.identity import Writer


def workload(kind, name, *, pod=None, **spec):
    template = {"metadata": {"labels": {"app": name}}, "spec": pod_manifest(name, **pod or {})["spec"]}
    selector = {} if kind == "Job" else {"selector": {"matchLabels": {"app": name}}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    return manifest(kind, name, "default", version, spec={"template": template, **selector, **spec})


def test_workloads_are_listed_with_the_cause_of_each_failure(windlass_cluster, capsys, monkeypatch):
    monkeypatch.setattr("windlass_diagnosis.checks.scheduling.ATTEMPT_SECONDS", -1)  # report a new pod too
    cluster = windlass_cluster
    cluster.apply(
        workload("Deployment", "web", replicas=2),
        workload("Deployment", "idle", replicas=0),
        workload("Job", "paused", pod={"restartPolicy": "Never"}, suspend=True),
        pod_manifest("bare"),
        pod_manifest("ended", restartPolicy="Never"),
    )
    cluster.wait_for("pods", "ended", lambda pod: pod["status"]["phase"] == "Running")
    cluster.finish_pod("ended")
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


@pytest.mark.parametrize(
    ("is_drill", "has_images", "claims", "all_run", "error"),
    [
        (True, True, ([], []), True, None),
        (True, False, ([], []), True, "the drill has failed"),
        (True, True, ([], ["shop/lost"]), True, "the drill has failed"),
        (True, True, ([], []), False, "the drill has failed"),
        (False, False, ([], ["shop/lost"]), False, None),
        (False, True, (["shop/waits"], []), True, "goes on restoring these claims when it can: shop/waits"),
    ],
)
async def test_a_drill_fails_unless_everything_is_back(monkeypatch, is_drill, has_images, claims, all_run, error):
    monkeypatch.setattr(restore_cluster, "load_kubeconfig", lambda _path: None)
    monkeypatch.setattr(restore_cluster, "Client", lambda _transport: AsyncMock())
    monkeypatch.setattr(restore_cluster, "read_writer", AsyncMock(return_value=Writer("uid")))
    monkeypatch.setattr(restored_workloads, "restore_images", AsyncMock(return_value=has_images))
    monkeypatch.setattr(restored_claims, "follow_claims", AsyncMock(return_value=claims))
    monkeypatch.setattr(restored_workloads, "follow_workloads", AsyncMock(return_value=all_run))
    monkeypatch.setattr(kept_claims, "check_kept_claims", AsyncMock(return_value=True))
    data_dir = SimpleNamespace(root="/data", kubeconfig=str)
    with pytest.raises(BackupError, match=error) if error else nullcontext():
        assert await restore_cluster._complete(None, data_dir, 0, is_drill=is_drill, takes_over=False) is all_run


@pytest.mark.parametrize(
    ("is_complete", "options", "exit_code"), [(True, ["--strict"], 0), (False, ["--strict"], 1), (False, [], 0)]
)
def test_an_incomplete_restore_warns_or_fails(monkeypatch, tmp_path, is_complete, options, exit_code):
    monkeypatch.setattr(restore_cluster, "_windlass", lambda *_: None)
    monkeypatch.setattr(restore_cluster, "_complete", AsyncMock(return_value=is_complete))
    (tmp_path / restore_cluster.STORE_RESTORED).touch()
    (tmp_path / "password").write_text("secret")
    paths = [tmp_path, "--password-file", tmp_path / "password", "--data-dir", tmp_path]
    result = run_windlass(["volumes", "restore-cluster", *paths, *options])
    assert result.exit_code == exit_code
    assert ("not everything came back" in result.stderr) is not is_complete
