"""Conversion and demotion without a cluster. A second SQLite file takes the place of the ZooKeeper tree."""

import os
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import orjson
import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.config import PluginsConfig
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.loading.in_use import write_in_use
from windlass.store.backup import transfer
from windlass.store.identity import IDENTITY
from windlass.store.marker import StoreMarker
from windlass.store.zookeeper.url import ENVIRONMENT
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.starting import supervised
from windlass_cluster.growth import conversion, demotion, lock, preflight
from windlass_cluster.growth.conversion import SYSTEM_NAMESPACE, Conversion
from windlass_cluster.growth.old_store import retire_database
from windlass_cluster.processes import ProcessTable, foreground
from windlass_cluster.store.access import StoreAccess

URL = "zookeeper://192.0.2.9:2181/windlass"
CLUSTER = Cluster("sqlite", "hollow", 6443, "n1", "192.0.2.1", Cluster.DEFAULT_POD_CIDR)
OTHER_SERVER = "https://192.0.2.2:6443"


def put(access, key, **metadata):
    return access.run(lambda store: store.create(key, orjson.dumps({"metadata": metadata})))


def contents(access):
    return {one.key: one for one in access.run(lambda store: store.list("")).items}


def windlass(data_dir, *arguments):
    result = run_windlass([*arguments, "--data-dir", str(data_dir.root)])
    return result.output


@pytest.fixture
def data_dir(tmp_path, monkeypatch):
    monkeypatch.delenv(ENVIRONMENT, raising=False)
    (made := DataDir(tmp_path / "data")).prepare()
    CLUSTER.save(made)
    return made


@pytest.fixture
def source(data_dir):
    access = StoreAccess(data_dir, "sqlite", None)
    put(access, SYSTEM_NAMESPACE, name="kube-system", uid="own")
    put(access, "core/secrets/default/password", name="password")
    return access


@pytest.fixture
def target(tmp_path, monkeypatch):
    access = StoreAccess(DataDir(tmp_path / "tree"), "sqlite", None)
    monkeypatch.setattr(Conversion, "_target", access)
    return access


@pytest.fixture
def steps(data_dir, source, target):
    return Conversion(CLUSTER, URL, data_dir, ProcessTable(data_dir.run, data_dir.logs))


@pytest.mark.parametrize(
    ("owner", "step"), [*((Conversion, step) for step in ("check", "pause", "copy", "commit")), (transfer, "_apply")]
)
def test_a_failed_conversion_changes_nothing_and_the_next_copies_later_writes(steps, source, target, owner, step):
    before = contents(source)
    with (
        patch.object(owner, step, side_effect=WindlassError("interrupted")),
        pytest.raises(WindlassError, match="interrupted"),
    ):
        steps.run()
    assert (Cluster.load(steps.data_dir), contents(source)) == (CLUSTER, before)

    password = before["core/secrets/default/password"]
    source.run(lambda store: store.delete(password.key, revision=password.revision))
    last = put(source, "core/secrets/default/later", name="later")
    steps.run()
    assert Cluster.load(steps.data_dir).store == URL
    assert contents(target).keys() == {SYSTEM_NAMESPACE, "core/secrets/default/later"}
    assert min(one.revision for one in contents(target).values()) > last


@pytest.mark.parametrize(("key", "uid"), [(SYSTEM_NAMESPACE, "other"), ("core/pods/a/b", "")])
def test_another_clusters_tree_is_replaced_only_with_force(steps, source, target, key, uid):
    put(target, key, name="n", uid=uid)
    with pytest.raises(ConfigError, match="already holds a cluster"):
        steps.run()
    assert list(contents(target)) == [key]
    replace(steps, force=True).run()
    assert contents(target).keys() == contents(source).keys()


def test_a_copy_of_this_cluster_that_has_served_is_not_overwritten(steps, target):
    steps.copy()
    steps.check()  # a copy that has never served is replaceable, so only serving makes the difference
    put(target, IDENTITY, name="identity")
    put(target, "core/secrets/default/newer", name="newer")
    served = contents(target)
    with pytest.raises(ConfigError, match="already holds a cluster"):
        steps.run()
    assert (contents(target), Cluster.load(steps.data_dir)) == (served, CLUSTER)
    replace(steps, force=True).run()
    assert "core/secrets/default/newer" not in contents(target)


def test_status_shows_a_conversion_that_was_interrupted_after_its_commit(steps, data_dir):
    assert "windlass convert" not in windlass(data_dir, "status")
    steps.run()
    assert "is outdated; run `windlass convert` with the cluster's --store" in windlass(data_dir, "status")
    retire_database(data_dir)
    assert "windlass convert" not in windlass(data_dir, "status")


def test_oversized_objects_are_listed_before_the_pause(steps, source, monkeypatch):
    monkeypatch.setattr(conversion, "value_limit", lambda _store: 100)
    monkeypatch.setattr(Conversion, "pause", None)
    for name in "ab":
        put(source, f"core/configmaps/default/{name}", name="x" * 100)
    with pytest.raises(ConfigError, match=r"shrink or delete core/configmaps/default/a \(124 bytes\), .*/b "):
        steps.run()


def test_credentials_from_the_environment_are_saved_for_the_next_boot(steps, monkeypatch):
    monkeypatch.setenv(ENVIRONMENT, "user:password")
    steps.prepare()
    assert steps.data_dir.zookeeper_credentials.read_text() == "user:password"
    monkeypatch.setenv(ENVIRONMENT, "user:other")
    with pytest.raises(ConfigError, match="differs from"):
        steps.prepare()


def test_the_retired_sqlite_file_is_kept_but_not_served(data_dir, source):
    source.marker.set()
    content = data_dir.database.read_bytes()
    retire_database(data_dir)
    (kept,) = data_dir.root.glob("state.db.converted-*Z")
    assert kept.read_bytes() == content
    with pytest.raises(WindlassError, match=r"state\.db is missing"):
        source.check_exists()


@pytest.mark.parametrize(
    ("known", "options", "error"),
    [
        (CLUSTER, ("--store", "sqlite"), "--store must be zookeeper"),
        (replace(CLUSTER, store="memory"), (), "only a SQLite cluster can be converted, but this one uses memory"),
        (replace(CLUSTER, store="zookeeper://user:secret@192.0.2.9:2181"), (), "this one uses zookeeper; move"),
        (replace(CLUSTER, joined=OTHER_SERVER), (), "run the command there"),
    ],
)
def test_convert_rejects_what_it_cannot_convert(data_dir, known, options, error):
    known.save(data_dir)
    assert error in windlass(data_dir, "convert", *options)
    assert not list(data_dir.logs.iterdir())


def test_convert_rejects_a_store_in_the_configuration_file(data_dir, tmp_path):
    (tmp_path / "windlass.toml").write_text('[apiserver]\nstore = "sqlite"\n')
    replace(CLUSTER, config=str(tmp_path / "windlass.toml")).save(data_dir)
    assert "remove `store` from [apiserver]" in windlass(data_dir, "convert")


def test_up_names_convert_unless_the_objects_were_restored(data_dir, source, capsys):
    def check(store, *, is_running):
        preflight.check_objects_follow(CLUSTER, replace(CLUSTER, store=store), data_dir, is_running=is_running)

    for store, is_running in (("zookeeper", True), ("zookeeper", False), (URL, True)):
        with pytest.raises(ConfigError, match="run `windlass convert`"):
            check(store, is_running=is_running)
    check(URL, is_running=False)  # earlier releases started such a cluster
    assert "run `windlass convert` with the same --store" in capsys.readouterr().err
    for store in ("zookeeper", URL):
        StoreMarker(data_dir.root, store).set()  # as `windlass restore` does
        check(store, is_running=False)
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("command", ["up", "restart", "down"])
def test_no_command_starts_or_stops_processes_during_a_change(data_dir, command):
    with lock.changing(CLUSTER, data_dir):
        assert "try again when it has finished" in windlass(data_dir, command)


def test_down_waits_for_a_restart(data_dir, monkeypatch):
    steps = []

    def finish_restart(_message):
        steps.append("restart")
        restart.close()

    monkeypatch.setattr(lock, "progress", finish_restart)
    monkeypatch.setattr("windlass_cluster.commands.down._stop_all", lambda *_, **_options: steps.append("stop"))
    with ExitStack() as restart:
        restart.enter_context(lock.restarting(data_dir))
        windlass(data_dir, "down")
    assert steps == ["restart", "stop"]


def test_no_agent_is_restarted_without_its_extra_runtime(data_dir, monkeypatch):
    data_dir.agent("n1").mkdir(parents=True)
    in_use = {"runtimes/process": "windlass-runtime-process", "runtimes/toy": "toys", "runtimes/docker": "docker"}
    write_in_use(data_dir.agent("n1"), in_use, PluginsConfig())
    monkeypatch.setattr(ProcessTable, "supervisor_pid", lambda _self: os.getpid())
    assert "node n1 needs the extra runtime toy" in windlass(data_dir, "restart")


@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_text("cut off")], ids=["missing", "damaged"])
def test_a_dry_run_of_a_restart_names_an_unusable_certificate(data_dir, monkeypatch, damage):
    issue_identities(data_dir, CLUSTER)
    damage(data_dir.pki / "admin.crt")
    monkeypatch.setattr(ProcessTable, "supervisor_pid", lambda _self: os.getpid())
    assert f"a certificate in {data_dir.pki} is unusable" in windlass(data_dir, "restart", "--dry-run")


def test_the_foreground_process_of_a_systemd_unit_does_not_block_a_change(data_dir, monkeypatch):
    changed = []

    def wait(_processes):
        with patch.object(lock, "progress", pytest.fail), lock.changing(CLUSTER, data_dir):
            changed.append(True)

    monkeypatch.setattr(foreground, "_wait", wait)
    monkeypatch.setattr(foreground.signal, "signal", lambda *_: None)
    monkeypatch.setattr(ProcessTable, "keep_running", lambda _self: None)
    with supervised(data_dir, foreground=True, no_restart=False):
        assert not changed
    assert changed


def test_a_change_does_not_overwrite_that_of_another_command(data_dir):
    replace(CLUSTER, store=URL).save(data_dir)
    with pytest.raises(ConfigError, match="another command has changed"), lock.changing(CLUSTER, data_dir):
        pytest.fail("the change has started")


def test_a_demoted_machine_keeps_only_its_own_key(data_dir, source, capsys):
    issue_identities(data_dir, replace(CLUSTER, ingress="80:443"))
    data_dir.zookeeper_credentials.touch()
    retire_database(data_dir)
    (volume := data_dir.agent("n1") / "volumes").mkdir(parents=True)
    (worker := demotion.as_worker(CLUSTER, OTHER_SERVER)).save(data_dir)
    assert "the promotion or demotion of n1 is unfinished" in windlass(data_dir, "status")

    assert "n1 is a worker" in (output := windlass(data_dir, "demote"))
    assert "has the Secrets from before the conversion" in output
    left = {str(path.relative_to(data_dir.root)) for path in data_dir.root.rglob("*") if path.is_file()}
    assert {name for name in left if not name.startswith(("state.", ".state.")) and Path(name).suffix != ".json"} == {
        "pki/ca.crt",
        "pki/node-n1.crt",
        "pki/node-n1.key",
        "node-n1.kubeconfig",
    }
    assert volume.exists()
    assert worker.joined in data_dir.kubeconfig("node-n1").read_text()
    assert "unfinished" not in windlass(data_dir, "status")
    assert windlass(data_dir, "demote") == "n1 is already a worker\n"
