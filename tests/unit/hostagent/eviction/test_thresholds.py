"""Eviction thresholds: how they are written, and when they are crossed."""

import pytest

from windlass.errors import ConfigError
from windlass_hostagent.eviction.thresholds import (
    DEFAULT_HARD,
    disk_floors,
    parse_soft_thresholds,
    parse_thresholds,
    shortages,
    signals,
)
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample

GIB = 1 << 30


def sample(*, memory=2 * GIB, disk=50 * GIB, inodes=1000, pids=100):
    nodefs = FilesystemSample("/data", 100 * GIB, disk, 100 * GIB - disk, 1000, inodes)
    return NodeSample(0.0, 0, MemorySample(4 * GIB, memory), nodefs, nodefs, 1000, pids)


def crossed(found):
    return [s.signal for s in found]


def test_the_defaults_are_kubelets():
    assert {t.signal for t in parse_thresholds(DEFAULT_HARD)} == set(signals(sample())) - {"imagefs.inodesFree"}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, []),
        ({"memory": 99 << 20}, ["memory.available"]),
        ({"memory": 100 << 20}, []),
        ({"disk": 12 * GIB}, ["imagefs.available"]),
        ({"disk": 9 * GIB}, ["imagefs.available", "nodefs.available"]),
        ({"inodes": 49}, ["nodefs.inodesFree"]),
        ({"pids": 901}, ["pid.available"]),
        ({"pids": 901, "memory": 0}, ["memory.available", "pid.available"]),
    ],
)
def test_what_is_short(changes, expected):
    assert crossed(shortages(sample(**changes), parse_thresholds(DEFAULT_HARD))) == expected


def test_a_file_system_that_counts_no_inodes_is_never_short_of_them():
    bare = FilesystemSample("/data", GIB, GIB, 0, 0, 0)
    looked = NodeSample(0.0, 0, MemorySample(GIB, GIB), bare, bare, 10, 1)
    assert shortages(looked, parse_thresholds("nodefs.inodesFree<5%,imagefs.inodesFree<100")) == []


def test_the_image_file_system_can_run_out_of_inodes():
    assert crossed(shortages(sample(inodes=4), parse_thresholds("imagefs.inodesFree<0.5%"))) == ["imagefs.inodesFree"]


@pytest.mark.parametrize(
    "text", ["memory.available", "memory<1Gi", "memory.available<much", "pid.available<0%", "pid.available<100%"]
)
def test_nonsense_is_named(text):
    with pytest.raises(ConfigError, match="eviction threshold"):
        parse_thresholds(text)


def test_soft_thresholds_and_their_grace():
    found = parse_soft_thresholds(
        "memory.available<1Gi, nodefs.available<15%", "nodefs.available=1h,memory.available=1m30s"
    )
    assert [(t.signal, t.grace_seconds) for t in found] == [("memory.available", 90), ("nodefs.available", 3600)]


@pytest.mark.parametrize(
    ("soft", "grace"),
    [
        ("memory.available<1Gi", ""),
        ("", "memory.available=1m"),
        ("memory.available<1Gi", "memory.available=soon"),
        ("memory.available<1Gi", "memory.available="),
        ("memory.available<1Gi", "memory=1m"),
    ],
)
def test_a_soft_threshold_and_its_grace_belong_together(soft, grace):
    with pytest.raises(ConfigError, match="eviction"):
        parse_soft_thresholds(soft, grace)


def test_empty_settings_mean_no_thresholds():
    assert parse_soft_thresholds("", "") == []


def test_a_grace_period_may_be_zero():
    assert parse_soft_thresholds("memory.available<1Gi", "memory.available=0s")[0].grace_seconds == 0


@pytest.mark.parametrize("grace", ["memory.available=-1s", "memory=1m"])
def test_an_invalid_grace_period_is_named(grace):
    with pytest.raises(ConfigError, match=f"eviction grace period '{grace}'"):
        parse_soft_thresholds("memory.available<1Gi", grace)


def test_disk_floors_apply_only_to_the_watched_file_systems(tmp_path):
    here, other = str(tmp_path), "/proc"
    thresholds = parse_thresholds("nodefs.available<1Mi,imagefs.available<2Mi,nodefs.inodesFree<7,memory.available<1Gi")
    assert disk_floors(here, here, here, thresholds) == (2 << 20, 7)
    assert disk_floors(here, here, other, thresholds) == (1 << 20, 7)
    assert disk_floors(here, here, f"{here}/absent", thresholds) == (1 << 20, 7)
    assert disk_floors(here, other, other, thresholds) == (0, 0)
