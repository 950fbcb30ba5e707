"""What counts as a pod's or a claim's use of the disk, with real files."""

import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.support.pods import build_pod
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStats, ContainerStatus
from windlass.plugin.interfaces.volume import CreateVolumeRequest
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.eviction.disk import processes
from windlass_hostagent.eviction.disk.holdings import Kind
from windlass_hostagent.eviction.disk.meter import DiskMeter
from windlass_hostagent.eviction.disk.reserve import FILES, FOLDER, MAX_BYTES, Reserve
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.volumes.uses import Use, write_use
from windlass_hostagent.stats.sample import FilesystemSample, read_node
from windlass_hostlib.disk_use import DiskUse
from windlass_storage.local import LocalDriver

MIB = 1 << 20
BYTES = "nodefs.available"


class Runtime:
    async def list_containers(self):
        state = ContainerState.EXITED
        return [ContainerStatus("c", "box", "main", 0, state, "", "", 0.0, 0.0, 0.0, 0, "", "", {LABEL_UID: "web"})]

    async def container_stats(self):
        return [ContainerStats("c", "main", {LABEL_UID: "web"}, 0.0, 0, 0, 0, rootfs_bytes=3 * MIB, log_bytes=MIB)]


def fill(path, mebibytes):
    path.mkdir(parents=True, exist_ok=True)
    (path / "file").write_bytes(os.urandom(mebibytes * MIB))


def pod(name, source, **mount):
    containers = [{"name": "main", "volumeMounts": [{"name": "data", "mountPath": "/mnt", **mount}]}]
    return build_pod(name, namespace="default", uid=name, containers=containers, volumes=[{"name": "data", **source}])


def volume(path):
    spec = {"local": {"path": str(path)}, "capacity": {"storage": "1Mi"}}
    return {"metadata": {"name": "pv"}, "spec": spec | {"claimRef": {"namespace": "default", "name": "scans"}}}


def meter_of(data_dir, runtime, *drivers):
    return DiskMeter(SimpleNamespace(data_dir=data_dir, runtime=runtime, runtime_name="process"), drivers)


@pytest.mark.parametrize(("can_measure", "expected"), [(False, 6), (True, 7)])
async def test_a_pod_has_its_containers_and_its_emptydirs_on_this_disk(tmp_path, can_measure, expected):
    class Measuring(Runtime):
        async def container_disk_use(self, _container_id):
            return [DiskUse(str(tmp_path), 5 * MIB, 40), DiskUse("/proc", 100 * MIB)]

    fill(tmp_path / "pods/web/volumes/emptydir/data", 2)
    meter = meter_of(tmp_path, Measuring() if can_measure else Runtime())
    (holding,) = await meter.measure(read_node(tmp_path), [pod("web", {"emptyDir": {}})])
    assert (holding.kind, holding.name, holding.amount(BYTES) // MIB) == (Kind.POD, "default/web", expected)
    assert holding.parts['the emptyDir "data"']["nodefs.inodesFree"] == 2


@pytest.mark.parametrize("is_provisioned", [True, False])
async def test_a_claim_has_its_writers_and_is_still_found_without_them(tmp_path, is_provisioned):
    driver = LocalDriver(str(tmp_path / "local"))
    if is_provisioned:
        await driver.create_volume(CreateVolumeRequest("pv", MIB))
    fill(tmp_path / "local/pv", 2)
    source = {"persistentVolumeClaim": {"claimName": "scans"}}
    pods = [pod("writer", source), pod("reader", source, readOnly=True)]
    for name in ("writer", "reader"):
        write_use(tmp_path / "pods" / name / "claims/data", Use("local", volume(tmp_path / "local/pv")))
    meter = meter_of(tmp_path, Runtime(), driver)
    claim = (await meter.measure(read_node(tmp_path), pods))[-1]
    assert (claim.name, claim.amount(BYTES) // MIB, claim.declared_bytes) == ("default/scans", 2, MIB)
    assert (claim.writers, claim.may_predate) == (["writer"], not is_provisioned)
    assert await meter.measure(read_node(tmp_path), []) == [replace(claim, writers=())]


async def test_a_new_agent_names_a_claim_without_pods(tmp_path):
    driver = LocalDriver(str(tmp_path / "local"))
    await driver.create_volume(CreateVolumeRequest("pv", MIB))
    ClaimNames(tmp_path).note(volume(tmp_path))
    (claim,) = await meter_of(tmp_path, Runtime(), driver).measure(read_node(tmp_path), [])
    assert claim.name == "default/scans"


async def test_a_claim_can_be_enlarged_to_what_it_has_on_a_full_disk(tmp_path):
    free = [MIB]
    driver = LocalDriver(str(tmp_path), lambda _path: free[0])
    await driver.create_volume(CreateVolumeRequest("pv", MIB))
    fill(tmp_path / "pv", 3)
    free[0] = 0
    assert await driver.expand_volume(volume(tmp_path / "pv"), 3 * MIB) == 3 * MIB


def test_a_deleted_file_counts_while_it_is_open(tmp_path):
    def sizes():
        return [use.bytes // MIB for use in processes.deleted_files("no-cgroup", os.getpid())]

    fill(tmp_path, 3)
    with (tmp_path / "file").open("rb"), (tmp_path / "file").open("rb"):
        assert 3 not in sizes()
        (tmp_path / "file").unlink()
        assert sizes().count(3) == 1


@pytest.mark.parametrize("lack", [{"available": MAX_BYTES - 1}, {"inodes_free": FILES - 1}])
def test_the_reserve_is_released_only_on_a_full_disk(tmp_path, lack):
    disk = FilesystemSample("/data", 1000 * MIB, MAX_BYTES, 0, 1000, FILES)
    reserve = Reserve(tmp_path)
    reserve.fill(disk)
    reserve.release_if_needed(disk)
    assert reserve.is_filled
    assert sum(path.stat().st_size for path in (tmp_path / FOLDER).iterdir()) == MAX_BYTES
    reserve.release_if_needed(replace(disk, **lack))
    assert not reserve.is_filled
    assert list(tmp_path.iterdir()) == []
