"""docs/python/gpus.md, with character devices in place of GPUs."""

import pytest

from tests.support.cdi import DENIED, GRANTED, TRY_EVERY_GPU, results_of, write_nvidia
from tests.support.containers import RUN


@pytest.mark.every_runtime
def test_a_pod_can_open_only_the_gpu_that_it_holds_or_shares(cluster, pods, shell, tmp_path):
    def node():
        return cluster.request("GET", "/api/v1/nodes/node1")

    def results(name):
        return results_of(cluster.wait_said(lambda: pods.logs(name), "done"))[:-1]

    script = f"{TRY_EVERY_GPU} echo done; {RUN}"
    gpu = {"limits": {"nvidia.com/gpu": "1"}}
    selector = {"nvidia.com/gpu.product": "NVIDIA-A100-SXM4-40GB"}
    path = write_nvidia(cluster.data_dir.parent / "cdi", tmp_path)
    try:
        pods.create("none", shell("main", script))
        pods.create("whole", shell("main", script, resources=gpu), nodeSelector=selector)
        for name, thousandths in (("large", 600), ("small", 400)):
            share = {"windlass.dev/device-share": f"nvidia.com/gpu={thousandths}"}
            pods.create(name, shell("main", script, resources=gpu), annotations=share)
        none, whole, large, small = map(results, ("none", "whole", "large", "small"))
        assert none == [DENIED, DENIED]
        assert sorted([whole, large]) == [["nvidia0", GRANTED, DENIED], ["nvidia1", DENIED, GRANTED]]
        assert small == large
        holders = (f"{pods.namespace}/whole", f"{pods.namespace}/large (0.6)", "NVIDIA-A100-SXM4-40GB")
        cluster.wait_said(lambda: cluster.windlass("top", "devices").stdout, *holders)
    finally:
        path.unlink()
    pods.until(lambda: node()["status"]["allocatable"]["nvidia.com/gpu"] == "0")
    pods.until(lambda: "nvidia.com/gpu.product" not in node()["metadata"]["labels"])


@pytest.mark.docker
def test_gpus_with_hooks_are_not_offered_on_a_docker_that_cannot_run_them(cluster, tmp_path):
    path = write_nvidia(cluster.data_dir.parent / "cdi", tmp_path, with_hook=True)  # no Docker reads this directory
    try:
        cluster.wait_said(lambda: cluster.windlass("top", "devices").stdout, "Unhealthy", "need the hook")
    finally:
        path.unlink()
