"""Generations of a cluster in one repository, and what `restore-cluster` chooses among their backups."""

import shutil
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from windlass.errors import BackupError
from windlass_backups.cluster.choosing import choose
from windlass_backups.cluster.snapshots import REPOSITORY, SEQUENCE
from windlass_backups.controllers.writer import establish_writer
from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.writers import home
from windlass_backups.writers.identity import DRILL, STANDBY, Writer, origin_of
from windlass_backups.writers.line import GENERATION, INHERITED, line_of

START = datetime(2026, 1, 1, tzinfo=UTC)
NOW = START + timedelta(hours=12)
ORIGINAL = Writer("uid")


class History(list):
    """The snapshots of a repository, an hour apart."""

    def write(self, name, writer, hour=None, **tags):
        time = START + timedelta(hours=len(self) if hour is None else hour)
        self.append(Snapshot(name, time, {CLUSTER: writer.id, **tags}))
        self.sort(key=lambda snapshot: snapshot.time)

    def save(self, name, writer, hour=None, **tags):
        self.write(name, writer, hour, **{REPOSITORY: "main"}, **tags)

    def take_over(self, predecessor, hour=None):
        writer = predecessor.successor()
        self.write("takeover", writer, hour, **line_of(writer, self).record_tags())
        return writer

    def owned_by(self, writer):
        return [snapshot.id for snapshot in filter(line_of(writer, self).has, self) if snapshot.id != "takeover"]

    def replaced(self, *writers):
        return [line_of(writer, self).is_replaced for writer in writers]

    def choose(self, wanted_id="", now=NOW):
        return choose(self, wanted_id, STANDBY, now)


@pytest.fixture
def history():
    history = History()
    history.save("first", ORIGINAL)
    return history


def test_a_restored_cluster_has_its_own_id_and_no_standby_is_its_ancestor():
    copy = ORIGINAL.successor(DRILL)
    active = copy.successor(STANDBY).successor()
    assert len({ORIGINAL.id, copy.id, active.id}) == 3
    assert (origin_of(active.id), active.ancestors, active.standby) == ("uid", ("uid",), "")
    namespace = {"metadata": {"uid": "uid"}}
    assert [Writer.of(stored, namespace) for stored in (None, copy.to_config_map())] == [ORIGINAL, copy]
    assert Writer.of({"data": {"standby": "yes"}}, namespace).standby == STANDBY


def test_what_the_original_writes_after_a_takeover_is_not_inherited(history):
    standby = ORIGINAL.successor(STANDBY)
    history.save("meanwhile", ORIGINAL)
    assert history.replaced(ORIGINAL, standby) == [False, False]
    assert not line_of(ORIGINAL, history).needs_record
    second = history.take_over(standby, hour=-24)  # its clock is slow
    history.save("late", ORIGINAL)
    assert history.replaced(ORIGINAL, second) == [True, False]
    assert history.owned_by(second) == ["first", "meanwhile"]
    assert not line_of(second, history).needs_record

    choice = history.choose()
    assert choice.snapshot.id == "meanwhile"
    assert "late of" in choice.warnings[0]
    assert history.choose("late").writer.ancestors == (ORIGINAL.id,)


def test_a_second_disaster_restores_the_backups_of_both_generations(history):
    history.write("volume-1", ORIGINAL)
    second = history.take_over(ORIGINAL)
    history.write("volume-2", second)
    history.write("late", ORIGINAL)
    choice = history.choose()
    assert (choice.snapshot.id, choice.warnings) == ("first", [])
    assert [snapshot.id for snapshot in choice.inherited] == ["first", "volume-1", "takeover", "volume-2"]

    third = history.take_over(choice.writer)
    history.save("third", third)
    assert history.owned_by(third) == ["first", "volume-1", "volume-2", "third"]
    assert history.replaced(ORIGINAL, second, third) == [True, True, False]
    assert history.choose().snapshot.id == "third"


def test_the_original_can_take_the_repository_back(history):
    mistake = history.take_over(ORIGINAL)
    history.save("of-mistake", mistake)
    again = history.take_over(ORIGINAL)
    assert history.replaced(mistake, again) == [True, False]
    assert history.owned_by(again) == ["first"]
    assert history.choose().snapshot.id == "first"


def test_a_lost_writer_does_not_record_its_takeover_after_its_successor(history):
    second = ORIGINAL.successor()
    third = history.take_over(second)
    assert history.owned_by(third) == ["first"]
    line = line_of(second, history)
    assert (line.is_replaced, line.needs_record) == (True, False)


def test_unrelated_clusters_do_not_affect_each_other(history):
    other = Writer("other")
    history.save("b1", other)
    history.write("invalid", other, **{GENERATION: "x", INHERITED: "[]"})
    history.save("a2", history.take_over(ORIGINAL))
    assert (history.replaced(other), history.owned_by(other)) == ([False], ["b1", "invalid"])
    with pytest.raises(BackupError, match=r"several clusters.* a2 of .* b1 of"):
        history.choose()
    with pytest.raises(BackupError, match="no backup of a cluster c"):
        history.choose("c")
    assert [snapshot.id for snapshot in history.choose("b").inherited] == ["b1", "invalid"]


def test_a_wrong_clock_does_not_decide_which_backup_is_the_last(history):
    history.save("fast", ORIGINAL, hour=36)
    choice = history.choose()
    assert choice.snapshot.id == "first"
    assert "a wrong clock" in choice.warnings[0]

    history.save("slow", ORIGINAL, hour=-24, **{SEQUENCE: str(2**31)})
    assert [history.choose(now=now).snapshot.id for now in (NOW, NOW + timedelta(days=9))] == ["slow", "slow"]
    assert "unknown age" in history.choose(now=NOW - timedelta(days=9)).warnings[0]


@pytest.fixture
def data_dir(tmp_path):
    (tmp_path / "original/pki").mkdir(parents=True)
    (tmp_path / "original/pki/ca.crt").write_text("certificate")
    return tmp_path / "original"


class Copy:
    """A cluster whose API has only the writer's ConfigMap."""

    def __init__(self, data_dir, writer=ORIGINAL, *, initialized=True):
        self.data_dir, self.stored = data_dir, writer.to_config_map()
        self.client = self.clock = self
        self.reader = self.repositories = SimpleNamespace(list=lambda *_: [{"status": {"initialized": initialized}}])

    async def get(self, *_arguments):
        return self.stored

    async def apply(self, _resource, config_map, **_options):
        self.stored = config_map

    def writer(self):
        return Writer.of(self.stored, {})

    async def start_api_server(self):
        await home.HomeRecorder(self, self.data_dir).check()
        return self.writer()


async def test_a_copy_of_the_data_directory_is_put_on_standby_once_but_not_a_renamed_one(data_dir, tmp_path):
    assert await Copy(data_dir).start_api_server() == ORIGINAL
    used, drill = (shutil.copytree(data_dir, tmp_path / name) for name in ("used", "drill"))
    assert await Copy(data_dir.rename(tmp_path / "renamed")).start_api_server() == ORIGINAL
    assert (await Copy(used).start_api_server()).standby == STANDBY
    assert await Copy(used).start_api_server() == ORIGINAL
    assert (await Copy(drill, ORIGINAL.successor(DRILL)).start_api_server()).standby == DRILL


async def test_the_manager_of_a_copy_without_backups_becomes_an_unrelated_writer(data_dir, tmp_path, monkeypatch):
    home.record_home(data_dir)
    (tmp_path / "machine-id").write_text("another machine")
    monkeypatch.setattr(home, "MACHINE_ID", tmp_path / "machine-id")
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(data_dir))
    cluster = Copy(data_dir, initialized=False)
    await establish_writer(cluster, "certificate")
    assert (origin_of(cluster.writer().id) == ORIGINAL.id, cluster.writer().standby) == (False, "")
