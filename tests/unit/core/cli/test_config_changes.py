"""The warnings about settings that a configuration file no longer has."""

import pytest

from tests.support.command_line import run_windlass
from windlass import ConfigError
from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.command_lines import CLUSTER_CHOICES
from windlass.cli.local.config_changes import RECORD, check_backups_kept, note_config_changes
from windlass.cli.local.datadir import DataDir

AUDIT = '[plugins.config.windlass-audit]\npath = "/private/audit.log"\n'


@pytest.fixture
def start(tmp_path, capsys):
    """Return a function that takes a file's name and text, and returns the warnings of a start with it."""
    data_dir = DataDir(tmp_path)
    data_dir.prepare()
    clusters = [None]

    def start(name, text, **options):
        path = tmp_path / name
        path.write_text(text)
        cluster = LocalCluster("sqlite", "", 6443, "one", "127.0.0.1", "", config=str(path), **options)
        note_config_changes(clusters[-1], cluster, data_dir)
        clusters.append(cluster)
        return capsys.readouterr().err

    return start


@pytest.mark.parametrize("missing", ["a.toml", f"run/{RECORD}"])
def test_another_file_lists_the_dropped_keys_once(start, tmp_path, missing):
    assert start("a.toml", f"{AUDIT}[apiserver]\nworkers = 2") == ""
    (tmp_path / missing).unlink()
    warnings = start("b.toml", "[apiserver]\nworkers = 3")
    assert "a.toml, so these settings are dropped: plugins.config.windlass-audit.path;" in warnings
    assert "audit.log" not in warnings
    assert start("b.toml", "[apiserver]\nworkers = 3") == ""


def test_a_copied_file_and_a_deleted_key_need_no_warning(start):
    start("a.toml", AUDIT)
    assert start("b.toml", AUDIT) == ""
    assert start("b.toml", "") == ""


def test_a_lost_file_and_a_damaged_record_do_not_prevent_the_start(start, tmp_path):
    start("a.toml", AUDIT)
    (tmp_path / "a.toml").unlink()
    (tmp_path / "run" / RECORD).write_text("")
    assert start("b.toml", "") == ""


def test_a_record_that_cannot_be_written_is_reported(start, tmp_path):
    record = tmp_path / "run" / RECORD
    record.mkdir()
    assert f"cannot write {record}: Is a directory;" in start("a.toml", AUDIT)


@pytest.mark.parametrize("name", ["a.toml", "b.toml"])
def test_remembered_options_are_reported_as_kept(start, name):
    start("a.toml", "\n".join(f"hostagent.{option} = 1" for option in CLUSTER_CHOICES))
    warnings = start(name, "")
    for option in CLUSTER_CHOICES:
        assert f"hostagent.{option}, but the cluster remembers" in warnings
    assert "are dropped" not in warnings


def test_an_option_that_the_command_line_changes_is_not_kept(start):
    start("a.toml", "hostagent.max_pods = 50", max_pods=50)
    assert start("a.toml", "", max_pods=60) == ""


def test_removed_labels_are_reported(start):
    start("a.toml", 'hostagent.node_labels = "zone=a,disk=ssd"')
    assert "label node NAME disk-`" in start("a.toml", 'hostagent.node_labels = "zone=b"')
    assert "label node NAME zone-`" in start("b.toml", "")


BACKUPS = '[plugins.config.windlass-stores.backup]\ndirectory = "/mnt/backups"\n'


def cluster_with(path, text):
    path.write_text(text)
    return LocalCluster("sqlite", "", 6443, "one", "127.0.0.1", "10.244.0.0/16", config=str(path))


@pytest.mark.parametrize("is_core_alone", [True, False])
def test_another_file_cannot_end_the_scheduled_backups(tmp_path, monkeypatch, is_core_alone):
    if is_core_alone:
        monkeypatch.setattr("windlass.version.find_spec", lambda _name: None)
        monkeypatch.setattr("windlass.cli.plugin_commands.own_entry_points", lambda _group: {})
        monkeypatch.setattr("windlass.cli.plugin_commands.has_third_parties", lambda _directories: False)
    data_dir = DataDir(tmp_path / "data")
    data_dir.prepare()
    known = cluster_with(tmp_path / "a.toml", BACKUPS)
    known.save(data_dir)
    other = tmp_path / "b.toml"
    other.write_text('[plugins]\nblocked = ["windlass-hostagent"]\n')
    # The unknown store is checked later, and keeps a regression from starting a cluster.
    arguments = ["--data-dir", str(data_dir.root), "--config", str(other), "--store", "unknown://"]
    with pytest.raises(ConfigError, match="end the scheduled backups; copy the section"):
        run_windlass(["up", *arguments], raises=True)
    assert LocalCluster.load(data_dir).config == known.config


@pytest.mark.parametrize(("previous", "text"), [(BACKUPS, BACKUPS + AUDIT), (AUDIT, "")])
def test_another_file_is_accepted_if_it_ends_no_backups(tmp_path, previous, text):
    known = cluster_with(tmp_path / "a.toml", previous)
    assert check_backups_kept(known, cluster_with(tmp_path / "b.toml", text).config) is None
