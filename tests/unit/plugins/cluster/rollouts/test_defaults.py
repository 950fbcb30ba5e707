"""An upgrade stops before it changes anything if a new default would stop running work."""

import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from windlass.api.config import SHARED_WATCHES
from windlass.cli.local.datadir import DataDir
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts.machine import inspection
from windlass_cluster.rollouts.upgrade.defaults import conflicts
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects

CLUSTER = Cluster("sqlite", "hollow", 6443, "node1", "127.0.0.1", "")


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that inspects a machine as its rollout does, and returns the error or ''."""
    data_dir = DataDir(tmp_path)
    monkeypatch.setenv(FILE_VARIABLE, str(data_dir.cluster_plugins))
    monkeypatch.setattr(
        inspection, "PluginManager", lambda config: SimpleNamespace(load=dict, config=config, records={})
    )
    monkeypatch.setattr(inspection, "find_problems", lambda _manager: [])

    def run(result=os.devnull, secret_watches=0, running="0.6.0", **options):
        metrics = f"""# TYPE apiserver_longrunning_requests gauge
apiserver_longrunning_requests{{resource="pods"}} 10
apiserver_longrunning_requests{{resource="secrets"}} {secret_watches}
# TYPE other gauge
other 5000
"""
        served = {"/version": {"gitVersion": f"v1.36.0+windlass.{running}"}}
        api = SimpleNamespace(fetch=lambda _path: (200, metrics.encode()), visible=lambda *_: [], close=dict)
        api.get = lambda path: served.get(path, {})
        monkeypatch.setattr(conflicts.Api, "of", lambda *_: api)
        replace(CLUSTER, **options).save(data_dir)
        try:
            inspection.main(result)
        except SystemExit as stopped:
            return stopped.code
        return ""

    return run


def test_a_node_that_simulates_without_being_asked_is_named(check):
    assert "node node1 simulates its pods" in check(auto_runtime=True)
    assert check(auto_runtime=False) == ""
    assert check(auto_runtime=True, runtime="process") == ""


def test_watches_beyond_the_limit_of_a_single_process_are_named(check):
    error = check(single_process=True, secret_watches=SHARED_WATCHES)
    assert f"({SHARED_WATCHES} of secrets, 10 of pods)" in error
    assert "--no-single-process" in error
    assert check(single_process=True, secret_watches=SHARED_WATCHES - 10) == ""
    assert check(single_process=False, secret_watches=SHARED_WATCHES) == ""


def test_a_long_report_is_not_cut_by_the_earlier_release(check, monkeypatch):
    monkeypatch.setattr(conflicts, "CHECKS", [lambda _survey: ["x" * 500] * 7])
    error = check()
    *shown, last = error.splitlines()
    assert shown == [conflicts.HEADING, *["- " + "x" * 500] * 3]
    assert last.startswith("- 4 more.")
    assert len(error) <= 2000


def test_a_long_report_names_a_file_with_all_messages(check, monkeypatch, tmp_path):
    messages = [letter * 500 for letter in "abcdefg"]
    monkeypatch.setattr(conflicts, "CHECKS", [lambda _survey: messages])
    full_report = tmp_path / "logs/new-defaults.txt"
    assert f"Read all of them in {full_report} first" in check()
    assert full_report.read_text().splitlines() == [conflicts.HEADING, *(f"- {message}" for message in messages)]


def test_a_change_of_plugins_is_not_checked(check, tmp_path):
    assert check(str(tmp_path / "result"), auto_runtime=True) == ""


@pytest.mark.parametrize("running", ["0.7.0", "0.10.1"])
def test_a_cluster_that_has_the_defaults_is_not_checked(check, running):
    assert check(auto_runtime=True, running=running) == ""


def service(name, accepted=""):
    return {"metadata": {"name": name, "namespace": "shop", "annotations": {"windlass.dev/accept-defaults": accepted}}}


def test_accepted_objects_are_not_reported():
    items = [service("web"), service("db", "0.7.0"), service("old", "0.6.0")]
    survey = Survey(CLUSTER, None, SimpleNamespace(get=lambda _path: {"items": items}))
    assert name_objects("service", survey.objects("/api/v1/services")) == "service shop/web, shop/old"
    assert how_to_accept("service", items[0]) == (
        "`kubectl annotate -n shop service web windlass.dev/accept-defaults=0.7.0`"
    )


def test_long_lists_of_objects_are_cut():
    assert name_objects("service", [service(f"s{n}") for n in range(12)]).endswith("shop/s9 and 2 more")
