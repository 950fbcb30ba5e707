"""A rollout keeps the libraries of every plugin of a machine."""

import json
from dataclasses import replace

import pytest

from tests.support.small_wheels import write_wheel
from tests.unit.plugins.cluster.rollouts.test_machine import CONTROL_PLANE, entry, host_of
from windlass_cluster.rollouts.machine.libraries import check_change, current_path
from windlass_cluster.rollouts.machine.plugin_sets import PluginSets
from windlass_cluster.rollouts.machine.wheels import unpack_wheel
from windlass_cluster.rollouts.model import Rollout, RolloutError


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Return a machine that has the plugin `sample` and its library from the cluster."""
    found = host_of(tmp_path, replace(CONTROL_PLANE, plugins_dirs=str(tmp_path)))
    wheels = found.data_dir.cluster_plugins.parent / "wheels/1"
    unpack_wheel(write_wheel(tmp_path, "sample", "1", "lib<2", plugin=""), wheels)
    unpack_wheel(write_wheel(tmp_path, "lib", "1"), wheels)
    found.data_dir.cluster_plugins.write_text(json.dumps([entry()]))
    monkeypatch.setattr("windlass_cluster.rollouts.machine.libraries.own_path", lambda _: [str(tmp_path / "site")])
    monkeypatch.setattr("windlass_cluster.rollouts.machine.plugin_sets.own_path", lambda _: [str(tmp_path / "site")])
    return found


def test_a_release_does_not_hide_a_library_of_the_clusters_plugin(host, tmp_path):
    unpack_wheel(write_wheel(tmp_path, "lib", "2"), tmp_path / "release")
    with pytest.raises(RolloutError, match="sample 1 needs lib<2, but this machine would have lib 2"):
        check_change(host, [str(tmp_path / "release"), *current_path(host)])


def test_a_library_that_a_local_plugin_needs_is_not_removed(host, tmp_path):
    unpack_wheel(write_wheel(tmp_path, "local", "1", "lib", plugin=""), tmp_path / "site")
    with pytest.raises(RolloutError, match="local 1 needs lib, but this machine would have no lib"):
        PluginSets().prepare(host, Rollout())


def test_a_library_that_a_plugin_file_declares_is_not_removed(host, tmp_path):
    (tmp_path / "lone.py").write_text('# /// script\n# dependencies = ["lib"]\n# ///\n')
    with pytest.raises(RolloutError, match=r"lone\.py needs lib"):
        check_change(host, [])


def test_an_earlier_conflict_stops_nothing(host, tmp_path):
    unpack_wheel(write_wheel(tmp_path, "lib", "2"), tmp_path / "site")
    check_change(host, current_path(host))


def test_a_plugin_does_not_hide_the_module_of_another(host, tmp_path):
    unpack_wheel(write_wheel(tmp_path, "rival", "1", plugin=""), tmp_path / "new")
    (tmp_path / "new/rival-1.dist-info/RECORD").write_text("sample.py,,\n")
    with pytest.raises(RolloutError, match="sample 1 and rival 1 both have the module sample"):
        check_change(host, [*current_path(host), str(tmp_path / "new")])
