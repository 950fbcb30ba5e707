"""`windlass history` and `usage` on a cluster whose scheduler, controllers and agents run on a virtual clock."""

import csv
import json
import random
from collections import Counter

import pytest

from tests.support.command_line import run_windlass
from tests.support.queues import job, queue
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_runtime.hollow.driver import HollowDriver

GPU = "nvidia.com/gpu"
HOUR = 360
"""Shortened, because heartbeats cost real time. That only makes an error in a lifetime weigh more."""


def windlass(cluster, *arguments, exit_code=0):
    result = run_windlass([*arguments, "--kubeconfig", str(cluster.kubeconfig)], raises=True)
    assert result.exit_code == exit_code, result.output
    return result


def gpu_job(name, queue_name, pods, gpus, seconds):
    obj = job(name, queue_name, pods, cpu="1", ttlSecondsAfterFinished=60)
    template = obj["spec"]["template"]
    template["metadata"] = {"annotations": {"hollow.windlass.dev/run-seconds": str(seconds)}}
    template["spec"]["containers"][0]["resources"]["limits"] = {GPU: str(gpus)}
    return obj


@pytest.fixture
def containers(monkeypatch):
    """The last status of every container that the runtime has had."""
    seen, remove = {}, HollowDriver.remove_pod_sandbox

    async def remove_pod_sandbox(self, sandbox_id):
        seen.update({one.id: one for one in await self.list_containers(sandbox_id)})
        await remove(self, sandbox_id)

    monkeypatch.setattr(HollowDriver, "remove_pod_sandbox", remove_pod_sandbox)
    return seen


@pytest.mark.long
def test_usage_agrees_with_the_lifetimes_after_a_day_with_preemptions(tmp_path, containers):
    chance, jobs = random.Random(1), {}
    with InProcessCluster(tmp_path, ClusterOptions(nodes=[{"devices": {GPU: 8}}], virtual_clock=True)) as cluster:
        cluster.apply(queue("a", guaranteed={GPU: "4"}), queue("b", guaranteed={GPU: "4"}))
        for shift in range(4):
            borrower, owner = ("a", "b") if shift % 2 else ("b", "a")
            gpus = chance.choice((1, 2, 4))
            # The first takes all GPUs for longer than the second waits, and all end within their shift.
            for team, pods, hours in (
                (borrower, 8 // gpus, chance.uniform(1.5, 2.5)),
                (owner, 1, chance.uniform(0.1, 1)),
            ):
                jobs[name := f"job-{len(jobs)}"] = team, gpus
                cluster.apply(gpu_job(name, team, pods, gpus, int(hours * HOUR)))
                cluster.advance(chance.uniform(0.5, 1.2) * HOUR)
            cluster.advance(4.3 * HOUR)
        assert cluster.list("pods") == []
        records = list(csv.DictReader(windlass(cluster, "history", "-o", "csv").stdout.splitlines()))
        usage = json.loads(windlass(cluster, "usage", "--by", "queue", "-o", "json").stdout)["items"]
    real = Counter()
    for container in containers.values():
        team, gpus = jobs["-".join(container.labels["io.kubernetes.pod.name"].split("-")[:2])]
        real[team] += gpus * (container.finished_at - container.started_at)
    assert {item["name"]: item["deviceSeconds"][GPU] for item in usage} == pytest.approx(real, rel=0.001)
    assert sum(bool(record["started"]) for record in records) == len(containers)
    assert {"Preempted", "Completed"} <= {record["reason"] for record in records}
    assert {record["user"] for record in records} == {"admin"}


def test_a_deleted_job_is_listed_summed_and_erased(tmp_path):
    with InProcessCluster(tmp_path, ClusterOptions(nodes=[{"devices": {GPU: 4}}], virtual_clock=True)) as cluster:
        cluster.apply(queue("lab", namespaceDefault=True), gpu_job("train", "", 1, 2, 90))
        name = cluster.wait_for("jobs", "train", lambda it: it["status"].get("ready")) and cluster.list("pods")
        name = name[0]["metadata"]["name"]
        assert "still exists" in windlass(cluster, "erase-history", name, exit_code=1).stderr
        cluster.advance(200)
        assert cluster.list("jobs") == cluster.list("pods") == []

        header, row = windlass(cluster, "history", "job/train", "--state", "succeeded").stdout.splitlines()
        assert header.split()[:6] == ["NAME", "USER", "STATE", "REASON", "EXIT", "STARTED"]
        assert row.split()[:5] == [name, "admin", "Succeeded", "Completed", "0"]
        assert (row.split()[7], row.split()[-1]) == ("0:01:30", "0:03:00")
        (total,) = csv.DictReader(windlass(cluster, "usage", "--by=queue", "--since=7d", "-ocsv").stdout.splitlines())
        assert (total["queue"], float(total[f"{GPU} seconds"])) == ("lab", pytest.approx(180, abs=1))
        assert "No pods found" in windlass(cluster, "usage", "--until", "2001-01-01").stderr
        assert "neither a duration" in windlass(cluster, "usage", "--since", "2030-13-01", exit_code=2).stderr

        assert windlass(cluster, "erase-history", "namespace/default").stdout == "erased the history of 1 pod\n"
        assert "has nothing" in windlass(cluster, "erase-history", name, exit_code=1).stderr


def test_a_job_s_deadline_is_the_reason_of_its_pods(tmp_path):
    with InProcessCluster(tmp_path, ClusterOptions(virtual_clock=True)) as cluster:
        cluster.apply(job("slow", "", activeDeadlineSeconds=20))
        cluster.advance(60)
        (record,) = json.loads(windlass(cluster, "history", "-o", "json").stdout)["items"]
        assert (record["state"], record["reason"], record["crashed"]) == ("Failed", "DeadlineExceeded", False)
