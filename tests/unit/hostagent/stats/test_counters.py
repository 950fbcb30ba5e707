"""The series that are read from cgroups and /proc during a scrape."""

from types import SimpleNamespace

import pytest

from tests.reference.metrics import known, scenario
from tests.unit.hostagent.stats.test_exposition import POD, SAMPLE
from windlass_hostagent.stats.counters import MAX_INTERFACES, CounterReader, Disk, parse_interfaces, parse_io_stat
from windlass_hostagent.stats.exposition import cadvisor_metrics
from windlass_hostagent.stats.sample import NANOSECONDS_PER_TICK

TICKS = 10**9 // NANOSECONDS_PER_TICK
NET_DEV = """\
Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:       9       9    0    0    0     0          0         0        9       9    0    0    0     0       0          0
  eth0:12345678901   20    1    2    0     0          0         0     3000      30    3    4    0     0       0          0
wlv1234:      9       9    0    0    0     0          0         0        9       9    0    0    0     0       0          0
"""
V1 = {
    "cpu/pod/{id}/cpu.cfs_quota_us": "50000\n",
    "cpu/pod/{id}/cpu.stat": "nr_periods 40\nnr_throttled 10\nthrottled_time 1500000000\n",
    "cpuacct/pod/{id}/cpuacct.stat": f"user {3 * TICKS}\nsystem {TICKS}\n",
    "memory/pod/{id}/memory.stat": "cache 1\ntotal_cache 700\ntotal_mapped_file 70\ntotal_swap 7\n",
    "memory/pod/{id}/memory.max_usage_in_bytes": "900\n",
    "memory/pod/{id}/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n",
    "blkio/pod/{id}/blkio.throttle.io_serviced_recursive": "7:0 Read 0\n8:0 Read 5\n8:0 Write 6\n8:0 Total 11\nTotal 11\n",
    "blkio/pod/{id}/blkio.throttle.io_service_bytes_recursive": "7:0 Read 0\n8:0 Read 50\n8:0 Write 60\nTotal 110\n",
}
V2 = {
    "pod/{id}/cpu.max": "50000 100000\n",
    "pod/{id}/cpu.stat": "user_usec 3000000\nsystem_usec 1000000\nnr_periods 40\nnr_throttled 10\nthrottled_usec 1500000\n",
    "pod/{id}/memory.stat": "anon 1\nfile 700\nfile_mapped 70\n",
    "pod/{id}/memory.swap.current": "7\n",
    "pod/{id}/memory.peak": "900\n",
    "pod/{id}/memory.events": "oom 3\noom_kill 2\n",
    "pod/{id}/io.stat": "7:0 \n8:0 rbytes=50 wbytes=60 rios=5 wios=6 dbytes=0 dios=0\n",
}
MEMBERSHIPS = {
    1: "4:blkio:/pod/{id}\n3:memory:/pod/{id}\n2:cpu,cpuacct:/pod/{id}\n0::/\n",
    2: "0::/pod/{id}/init.scope\n",
}
EXPECTED = {
    "container_cpu_user_seconds_total": 3,
    "container_cpu_system_seconds_total": 1,
    "container_cpu_cfs_periods_total": 40,
    "container_cpu_cfs_throttled_periods_total": 10,
    "container_cpu_cfs_throttled_seconds_total": 1.5,
    "container_memory_cache": 700,
    "container_memory_mapped_file": 70,
    "container_memory_swap": 7,
    "container_memory_max_usage_bytes": 900,
    "container_oom_events_total": 2,
    "container_fs_reads_total": 5,
    "container_fs_writes_total": 6,
    "container_fs_reads_bytes_total": 50,
    "container_fs_writes_bytes_total": 60,
}


class Machine:
    """The files of a machine with the containers c1 and c2 in one sandbox."""

    def __init__(self, root, version):
        self.root = root
        self.containers = [SimpleNamespace(id=f"c{pid}", pid=pid, sandbox_id="s1") for pid in (1, 2)]
        for container in self.containers:
            self.write(f"proc/{container.pid}/cgroup", MEMBERSHIPS[version].format(id=container.id))
            self.write(f"proc/{container.pid}/net/dev", NET_DEV)
            for path, text in {1: V1, 2: V2}[version].items():
                self.write("cgroup/" + path.format(id=container.id), text)
        (root / "block").mkdir()
        (root / "block/8:0").symlink_to("../../devices/pci0/block/sda")

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def samples(self, container):
        counters = CounterReader(self.root / "cgroup", self.root / "proc", self.root / "block").read(self.containers)
        families = cadvisor_metrics(SAMPLE, {"u1": POD}, counters)
        return [
            sample for family in families for sample in family.samples if sample.labels.get("container") == container
        ]

    def values(self, container):
        return {sample.name: sample.value for sample in self.samples(container)}


@pytest.fixture(params=[1, 2], ids=["v1", "v2"])
def machine(request, tmp_path):
    return Machine(tmp_path, request.param)


def test_both_versions_give_the_same_series(machine):
    assert machine.values("app").items() >= EXPECTED.items()
    assert {sample.labels.get("device") for sample in machine.samples("app")} == {None, "/dev/sda"}


def test_a_pods_traffic_is_counted_once(machine):
    samples = machine.samples("")
    assert [sample.value for sample in samples] == [12345678901, 20, 1, 2, 3000, 30, 3, 4]
    sandbox = {"container": "", "id": "/kubepods/podu1/s1", "image": "pause", "name": "s1"}
    assert samples[0].labels == {**sandbox, "interface": "eth0", "namespace": "shop", "pod": "web"}


def test_only_a_container_with_a_cpu_limit_has_throttling_series(machine):
    machine.write("cgroup/cpu/pod/c2/cpu.cfs_quota_us", "-1\n")
    machine.write("cgroup/pod/c2/cpu.max", "max 100000\n")
    assert {name.split("_")[2] for name in EXPECTED.keys() - machine.values("proxy").keys()} == {"cfs"}


@pytest.mark.parametrize("memberships", ["", "0::/\n", "3:memory:/pod/c2\n"])
def test_a_process_that_exited_or_is_in_another_group_is_not_measured(machine, memberships):
    machine.write("proc/1/cgroup", memberships)
    assert machine.values("app").keys().isdisjoint(EXPECTED)
    assert "container_network_receive_bytes_total" in machine.values("")


def test_unused_devices_may_share_a_line_of_io_stat():
    assert parse_io_stat("7:7 7:6 7:4 rbytes=28 wbytes=0 rios=2 wios=0\n252:0 ") == {"7:4": Disk(2, 0, 28, 0)}


def test_the_number_of_interfaces_is_limited():
    text = NET_DEV + "".join(f"dummy{number}:{' 0' * 16}\n" for number in range(2 * MAX_INTERFACES))
    assert len(parse_interfaces(text)) == MAX_INTERFACES


def test_no_series_of_the_dashboards_is_excused_from_the_comparison():
    recorded = {
        series.split()[1]: labels for shapes in scenario.recorded().values() for series, labels in shapes.items()
    }
    assert set(known.NOT_SERVED.split()) <= recorded.keys()
    for labels, names in known.DASHBOARDS.items():
        for name in names.split():
            assert name not in known.NOT_SERVED.split()
            assert set(labels.split()) <= set(recorded[name].split())


def test_bytes_are_estimated_where_version_1_does_not_count_the_root_device(tmp_path):
    machine = Machine(tmp_path, 1)
    machine.write("cgroup/blkio/blkio.throttle.io_serviced_recursive", "Total 0\n")
    machine.write("cgroup/blkio/pod/c1/blkio.throttle.io_serviced_recursive", "Total 0\n")
    reader = CounterReader(tmp_path / "cgroup", tmp_path / "proc", tmp_path / "block")

    def scrape(written):
        machine.write("cgroup/memory/pod/c1/cgroup.procs", "\n".join(map(str, written)))
        for pid, count in written.items():
            machine.write(f"proc/{pid}/io", f"read_bytes: 1\nwrite_bytes: {count}\ncancelled_write_bytes: 7\n")
        (disk,) = reader.read(machine.containers)["c1"].disks.values()
        return disk

    assert scrape({1: 100, 9: 50}) == Disk(-1, -1, 2, 150)
    assert scrape({1: 100}).written_bytes == 150, "a command of `exec` has exited"
    assert scrape({1: 130}).written_bytes == 180
    assert list(reader.read(machine.containers)["c2"].disks) == ["/dev/sda"]
