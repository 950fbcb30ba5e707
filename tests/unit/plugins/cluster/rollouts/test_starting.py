"""A machine catches up before its processes start, and control planes collect what no rollout needs."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from windlass.apis.resources import NODES
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.rollout_default import Default
from windlass.clock import rfc3339
from windlass.config.cluster_plugins import read_entries
from windlass.errors import WindlassError
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import restoring, starting, wire
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine import plugin_sets
from windlass_cluster.rollouts.machine.connection import RequestError
from windlass_cluster.rollouts.machine.coordinator import UPLOAD_AGE, collect
from windlass_cluster.rollouts.machine.journal import Journal
from windlass_cluster.rollouts.machine.step import Plan
from windlass_cluster.rollouts.model import Change, File, Plugin, Report, Rollout, RolloutError, State

WORKER = Cluster("", "hollow", 0, "node", "127.0.0.1", "", joined="https://127.0.0.1:1")
ROLLOUT = Rollout("id", plugins=(Plugin("sample", "1", builds=({"files": []},)),), accepts_new_machines=True)


class FakeConnection:
    chunks = labels = None

    def __init__(self, rollout=ROLLOUT, objects=None):
        self.rollout, self.objects, self.deleted = rollout, objects, []

    def stored_rollout(self, _retry_seconds):
        if self.rollout is None:
            raise RequestError("connection refused", 0)
        return wire.rollout_object(self.rollout, {})

    def items(self, resource, _headers):
        return self.objects[resource]

    def delete(self, _resource, name):
        self.deleted.append(name)

    def close(self):
        pass


@pytest.fixture
def directory(tmp_path, monkeypatch):
    monkeypatch.setattr(plugin_sets, "_checked", lambda _host, entries: entries)
    directory = RolloutDir(DataDir(tmp_path))
    directory.record_default(Default.ACCEPT)
    return directory


@pytest.fixture
def start(directory, monkeypatch):
    """Start a worker, and return the plugins that its processes would load."""

    def start(rollout=ROLLOUT, joins="", error=None):
        data_dir = directory.data_dir
        monkeypatch.setattr(starting, "Connection", lambda *_: FakeConnection(rollout))
        with starting.caught_up(WORKER, data_dir, ProcessTable(data_dir.run, data_dir.logs), joins):
            if error:
                raise error
            return [entry["name"] for entry in read_entries(data_dir.cluster_plugins)]

    return start


def test_a_returning_machine_starts_with_what_it_has_missed(start):
    assert start(rollout=None) == []
    assert start() == ["sample"]
    assert start(rollout=None) == ["sample"]
    assert start(Rollout("uninstalled")) == []


def test_only_a_returning_machine_starts_without_plugins_that_it_cannot_install(start, directory):
    unfit = replace(ROLLOUT, plugins=(Plugin("sample", "1"),))
    assert start(unfit) == []
    directory.record_default(Default.NEW)
    for joins in (WORKER.joined, ""):
        with pytest.raises(RolloutError, match="cannot install the cluster's plugins"):
            start(unfit, joins)


def test_plugins_that_keep_a_returning_machine_from_starting_are_left_to_the_helper(start):
    with pytest.raises(WindlassError):
        start(error=WindlassError("hostagent exited"))
    assert start() == []


def test_a_step_that_a_power_failure_has_interrupted_is_undone(start, directory):
    start()
    replace(Journal.load(directory), rollout="id", state=State.APPLYING).save(directory)
    assert start(rollout=None) == []
    assert Journal.load(directory).state is State.FAILED


def test_a_machine_that_has_opted_out_or_has_the_plugins_changes_nothing(start, directory):
    directory.record_default(Default.REJECT)
    assert start() == []
    directory.record_default(Default.ACCEPT)
    start()
    before = Journal.load(directory)
    assert start(replace(ROLLOUT, survey="later")) == ["sample"]
    assert Journal.load(directory) == before


def test_a_machine_that_joins_must_reach_the_cluster(start):
    with pytest.raises(RolloutError, match="connection refused"):
        start(rollout=None, joins=WORKER.joined)


def test_a_machine_joins_a_cluster_that_serves_no_rollouts(start, monkeypatch):
    def not_served(*_):
        raise RequestError("not found", 404)

    monkeypatch.setattr(FakeConnection, "stored_rollout", not_served)
    assert start(joins=WORKER.joined) == []


def test_the_journal_of_an_unfinished_upgrade_is_left_to_the_helper(start, directory):
    Journal("id", "upgrade", State.CHECKED, plan=Plan(("hostagent",))).save(directory)
    assert start() == []


def test_a_backup_without_options_or_with_a_missing_part_installs_nothing(tmp_path):
    empty = StoredObjects({}, "")
    restoring.restore_plugins(DataDir(tmp_path), empty)
    assert not list(tmp_path.iterdir())
    with pytest.raises(RolloutError, match="the backup lacks a part"):
        list(restoring._chunks(empty, File("a.whl", "hash", 1)))


def test_old_chunks_and_the_reports_of_deleted_nodes_are_collected():
    old, new = rfc3339(datetime.now(UTC) - 2 * UPLOAD_AGE), rfc3339(datetime.now(UTC))
    chunks = {
        "needed-0": old,
        "unused-0": old,
        "uploading-0": new,
        "clock-was-fast-0": rfc3339(datetime.now(UTC) + timedelta(days=1)),
    }
    objects = {
        wire.CHUNKS: [{"metadata": {"name": name, "creationTimestamp": time}} for name, time in chunks.items()],
        NODES: [{"metadata": {"name": "present"}}],
    }
    reports = [Report("present", ("present",)), Report("deleted", ("deleted",)), Report("without-agent")]
    connection = FakeConnection(objects=objects)
    rollout = Rollout(change=Change(files=(File("a.whl", "needed", 1),)))
    collect(connection, rollout, {report.name: report for report in reports})
    assert connection.deleted == ["unused-0", "deleted"]
