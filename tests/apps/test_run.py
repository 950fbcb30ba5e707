"""`windlass run` on two nodes, as a person from `windlass users add` who is not root on their own machine either."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.apps.guide import BASE_IMAGE, ROOT
from tests.support.cluster import Cluster
from tests.support.python_images import write_files
from tests.support.queues import job, queue
from windlass.testing.ports import free_port

USER_ID = 54321
RUN_SECONDS = 900
TRAINING = """\
# /// script
# dependencies = ["numpy", "torch"]
# ///
import torch
import torch.distributed as dist

dist.init_process_group("gloo")
total = torch.tensor([dist.get_rank() + 1.0])
dist.all_reduce(total)
batches = torch.utils.data.DataLoader(torch.ones(4, 1 << 23), num_workers=2)  # 128 MB through /dev/shm
print("sum", total.item(), "of", dist.get_world_size(), "batches", len(list(batches)))
if dist.get_rank() == 0:
    torch.save({"total": total}, "checkpoints/last.pt")
dist.barrier()
dist.destroy_process_group()
"""
READING = """\
# /// script
# dependencies = ["numpy", "torch"]
# ///
import torch

print(torch.load("checkpoints/last.pt")["total"].item())
"""
TRIAL = """\
import json, os, time

print("started")
time.sleep(2)
index = int(os.environ["WINDLASS_INDEX"])
with open("results/square.json", "w") as file:
    json.dump(index**2, file)
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    data = tmp_path_factory.mktemp("cluster") / "data"
    environment = os.environ | {"KUBECONFIG": str(data / "admin.kubeconfig")}
    cluster = Cluster(data, free_port(), environment, runtime="process", extra=["--nodes", "2"])
    try:
        cluster.up()
        cluster.apply("", queue("team", namespaces=["kube-public"], limit={"cpu": "3"}))
        cluster.apply("", queue("owner", namespaces=["default"], guaranteed={"cpu": "1000"}))
        yield cluster
    finally:
        cluster.down("--purge")


@pytest.fixture(scope="module")
def home(cluster, dockerd):
    with tempfile.TemporaryDirectory() as name:  # only root may enter pytest's directories
        home = write_files(Path(name), {"work/train.py": TRAINING, "work/read.py": READING, "work/trial.py": TRIAL})
        dockerd.docker("save", f"--output={home}/base.tar", BASE_IMAGE)
        shutil.copytree(ROOT / "build/apps/torch", home / "wheels")
        cluster.windlass("users", "add", "ann", "--queue", "team", "--output", str(home / "ann.kubeconfig"))
        subprocess.run(["chown", "-R", f"{USER_ID}:{USER_ID}", home], check=True)
        yield home


def start(home, *arguments):
    variables = {
        "HOME": home,
        "KUBECONFIG": home / "ann.kubeconfig",
        "UV_NO_INDEX": "1",
        "UV_FIND_LINKS": home / "wheels",
    }
    unprivileged = ["setpriv", f"--reuid={USER_ID}", f"--regid={USER_ID}", "--clear-groups"]
    command = [*unprivileged, sys.executable, "-m", "windlass.cli", *arguments]
    environment = {"PATH": os.environ["PATH"], **variables}
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.Popen(command, cwd=home / "work", env=environment, **output)


def succeed(home, *arguments):
    with start(home, *arguments) as process:
        text, _ = process.communicate(timeout=RUN_SECONDS)
    assert process.returncode == 0, text
    return text


@pytest.mark.parametrize("launcher", [(), ("torchrun",)])
def test_pytorch_reduces_across_two_nodes_and_its_checkpoint_comes_back(home, launcher):
    shutil.rmtree(home / "work/checkpoints", ignore_errors=True)
    text = succeed(home, "run", "--base=../base.tar", "--nodes=2", "--output=checkpoints", *launcher, "train.py")
    assert all(f"[{rank}] sum 3.0 of 2 batches 4" in text for rank in (0, 1)), text
    assert all(f"runs on node{number}" in text for number in (1, 2)), text
    assert "\n3.0\n" in succeed(home, "run", "--base=../base.tar", "--include=checkpoints", "read.py")


def test_a_sweep_of_40_survives_a_preemption_and_a_killed_client(cluster, home):
    with start(home, "run", "--base=../base.tar", "--array=40", "--output=results", "trial.py") as client:
        lines = iter(client.stdout)
        name = next(line for line in lines if line.startswith("submitted")).split()[1]
        next(line for line in lines if "started" in line)
        cpus = cluster.get("node", "node1")["status"]["allocatable"]["cpu"]
        cluster.apply("default", job("owner", "owner", pods=2, cpu=cpus))
        assert 'because Queue "owner" needs' in next(line for line in lines if "was preempted" in line)
        client.kill()
    cluster.kubectl("delete", "job", "owner")

    assert "40 of 40 trials succeeded" in succeed(home, "runs", "attach", name)
    squares = [json.loads((home / f"work/results/{index}/square.json").read_text()) for index in range(40)]
    assert squares == [index**2 for index in range(40)]
    records = json.loads(succeed(home, "history", f"job/{name}", "-o", "json"))["items"]
    assert {(record["user"], record["reason"]) for record in records} == {("ann", "Completed"), ("ann", "Preempted")}
