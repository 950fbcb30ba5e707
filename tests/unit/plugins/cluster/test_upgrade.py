"""What `windlass upgrade` and `windlass restart --cluster` check before they change anything."""

import zipfile
from dataclasses import replace

import pytest

from tests.support.environments import write_wheel
from tests.support.small_wheels import linux
from tests.support.small_wheels import write_wheel as small_wheel
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.client import Machine
from windlass_cluster.rollouts.machine.releases import check_dependents, choose_build
from windlass_cluster.rollouts.model import Report, RolloutError
from windlass_cluster.rollouts.upgrade.checks import Release, check_restart, check_upgrade, is_up_to_date


def machine(name, version="0.6.0", commit="a", *, problem="", stopped=(), accepts=True):
    facts = {"upgrade": {"commit": commit, "problem": problem}, "restart": {"stopped": stopped}}
    return Machine(Report(name, is_control_plane=name == "m1", accepts=accepts, version=version, facts=facts), True, {})


@pytest.mark.parametrize("target", [Release("0.10.0", "a"), Release("0.6.0", "b")])
def test_only_live_machines_without_the_release_are_upgraded(target):
    old, off = machine("m2"), replace(machine("m3", accepts=False), is_live=False)
    assert check_upgrade([machine("m1", *target, problem="editable"), old, off], target) == [old]


def test_the_same_commit_is_rejected():
    with pytest.raises(RolloutError, match=r"already has Windlass 0\.6\.0 \(commit a\)"):
        check_upgrade([machine("m1")], Release("0.6.0", "a"))


def test_every_obstacle_is_named_at_once():
    machines = [
        replace(machine("m2", "0.7.1"), unready_nodes=("m2",)),
        machine("m3", problem="it is editable"),
        machine("m4", accepts=False, stopped=["ingress"]),
    ]
    with pytest.raises(RolloutError) as caught:
        check_upgrade(machines, Release("0.7.0", ""))
    expected = [
        "m2: the node is not Ready",
        "m2: it has Windlass 0.7.1",
        "m3: it is editable",
        "m4: it has opted out",
        "m4: ingress",
        "no control",
    ]
    for line, start in zip(str(caught.value).splitlines()[1:], expected, strict=True):
        assert line.strip().startswith(start)


def test_a_machine_that_is_two_releases_behind_is_rejected():
    machines = [machine("m1"), machine("m2", "0.5.0")]
    expected = r"m2: it has Windlass 0\.5\.0, which is more than one release behind\. Upgrade one release at a time"
    with pytest.raises(RolloutError, match=expected):
        check_upgrade(machines, Release("0.7.0", ""))
    with pytest.raises(RolloutError, match=expected):
        check_restart(machines)


def test_a_restart_needs_no_manageable_installation():
    check_restart([machine("m1", problem="it is editable"), replace(machine("off", accepts=False), is_live=False)])
    with pytest.raises(RolloutError, match="m1: it has opted out"):
        check_restart([machine("m1", accepts=False)])


def test_an_unrelated_project_named_windlass_is_rejected(tmp_path):
    files = {"windlass/commit.txt": "abc"}
    with pytest.raises(RolloutError, match="is not Windlass"):
        Release.of_wheel(Wheel.read(write_wheel(tmp_path, "windlass_orchestrator", "9", files)))
    files["windlass_cluster/__init__.py"] = ""
    assert Release.of_wheel(Wheel.read(write_wheel(tmp_path, "windlass_orchestrator", "9", files))) == ("9", "abc")


def test_a_wheel_of_the_core_alone_is_rejected(tmp_path):
    with pytest.raises(RolloutError, match=r"has only the core of Windlass.*give the root of the repository"):
        Release.of_wheel(
            Wheel.read(write_wheel(tmp_path, "windlass_orchestrator", "9+core", {"windlass/__init__.py": ""}))
        )


def test_a_machine_replaces_a_library_only_if_it_must():
    own, library = (
        {"filename": "windlass_orchestrator-9-py3-none-any.whl"},
        {"filename": "click-9-cp311-abi3-linux_x86_64.whl"},
    )
    builds = [{"files": [own, library]}, {"files": [own], "provided": ["click>=9"]}]
    assert choose_build(builds, linux(click="8")) is builds[0]
    assert choose_build(builds, linux(click="9.1")) is builds[1]
    with pytest.raises(RolloutError, match="aarch64"):
        choose_build(builds, linux(cpu="aarch64", click="8"))


def test_a_library_that_another_package_rejects_is_not_installed(tmp_path):
    def install(directory, *arguments):
        with zipfile.ZipFile(small_wheel(tmp_path, *arguments)) as archive:
            archive.extractall(tmp_path / directory)

    install("release", "windlass_orchestrator", "9")
    install("release", "click", "9")
    install("site", "windlass_orchestrator", "1", "click<9")
    install("site", "tolerant", "1", "click>=8", 'click<9; extra == "old"')
    check_dependents(tmp_path / "site", tmp_path / "release")
    install("site", "strict", "1", "click<9")
    with pytest.raises(RolloutError, match="strict 1 needs click<9, but the upgrade installs 9"):
        check_dependents(tmp_path / "site", tmp_path / "release")


def test_a_cluster_is_up_to_date_only_if_machines_respond_and_all_of_them_have_the_commit():
    target = Release("0.6.0", "a")
    off = replace(machine("off", commit="b"), is_live=False)
    assert is_up_to_date([machine("m1"), off], target)
    assert not is_up_to_date([machine("m1"), machine("m2", commit="b")], target)
    assert not is_up_to_date([off], target)
