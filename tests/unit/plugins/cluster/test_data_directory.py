"""What `up`, `status` and `down --purge` do about the data directory and the store."""

import json
import shutil
import socket
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from tests.support.terminal import CTRL_C, CTRL_D, on_terminal
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.status_report import StatusReport, add_api
from windlass.config import PLUGINS_VARIABLE
from windlass.errors import ConfigError, StoreUnavailableError
from windlass.store.marker import StoreMarker
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands import down, up
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.store import preflight
from windlass_hostagent.claim_names import ClaimNames

STORE_PLUGIN = """
from windlass import DriverRegistration, hookimpl
from windlass.store.memory import MemoryStore

@hookimpl
def register_stores():
    return [DriverRegistration("shelf", lambda config: MemoryStore())]
"""


def windlass(data_dir, *arguments):
    return run_windlass([*arguments, "--data-dir", str(data_dir.root)])


@pytest.fixture
def data_dir(tmp_path, monkeypatch):
    made, cluster = DataDir(tmp_path / "d"), Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "")
    made.prepare()
    issue_identities(made, cluster)
    cluster.save(made)
    made.database.touch()
    monkeypatch.setattr(down, "remove_members", lambda *_, **__: [])
    return made


def test_purge_when_the_release_recorded_its_own_files_as_preexisting(data_dir):
    (data_dir.root / "notes.txt").touch()
    names = [path.name for path in data_dir.root.iterdir() if path != data_dir.run]
    (data_dir.root / "foreign.json").write_text(json.dumps(names))
    result = windlass(data_dir, "down", "--purge")
    assert [path.name for path in data_dir.root.iterdir()] == ["notes.txt"]
    assert result.output.endswith("predate the cluster: notes.txt\nWindlass is down and its data removed\n")


@pytest.fixture
def with_volumes(data_dir):
    agent = data_dir.agent("n1")
    for name in ("local/pvc-1", "local/.promises", "local/.snapshots/snapcontent-3", "loop"):
        (agent / "volumes" / name).mkdir(parents=True)
    (agent / "volumes/loop/pvc-2.img").touch()  # of a release that recorded no claims
    ClaimNames(agent).note({"metadata": {"name": "pvc-1"}, "spec": {"claimRef": {"namespace": "shop", "name": "db"}}})
    return ["claim shop/db", "snapshot snapcontent-3", "volume pvc-2"]


@pytest.mark.parametrize("option", ["--yes", "--force"])
def test_purge_names_the_data_that_it_deletes_without_the_api_or_a_terminal(data_dir, with_volumes, option):
    result = windlass(data_dir, "down", "--purge", option)
    assert [line.strip() for line in result.stderr.splitlines()[1:]] == with_volumes
    assert (result.exit_code, data_dir.root.exists()) == (0, False)


def test_the_lack_of_a_terminal_is_no_consent(data_dir, with_volumes):
    result = windlass(data_dir, "down", "--purge")
    assert (with_volumes[0] in result.stderr, "pass --yes" in str(result.error)) == (True, True)
    assert (data_dir.agent("n1") / "volumes/local/pvc-1").exists()


def test_purge_names_the_old_copies_of_a_claim(data_dir, with_volumes):
    restored = {"metadata": {"name": "pvc-4"}, "spec": {"claimRef": {"namespace": "shop", "name": "db"}}}
    ClaimNames(data_dir.agent("n1")).note(restored)
    result = windlass(data_dir, "down", "--purge")
    assert "  claim shop/db, in its current volume and old copies (pvc-1, pvc-4)" in result.stderr.splitlines()


PURGE_QUESTION = "Delete it? [y/N]: "


@pytest.mark.parametrize("reply", ["n\n", "\n", "maybe\nn\n", CTRL_C, CTRL_D])
def test_purge_keeps_the_data_unless_the_user_agrees(data_dir, with_volumes, reply):
    session = on_terminal(f"down --purge --data-dir {data_dir.root}", (PURGE_QUESTION, reply))
    assert session.screen.endswith("Aborted!\n")
    assert session.exit_code == 1
    assert (data_dir.agent("n1") / "volumes/local/pvc-1").exists()


@pytest.mark.parametrize("redirect", [(), ("stdout",), ("stdout", "stderr"), ("stdin",), ("stdin", "stdout", "stderr")])
def test_purge_asks_on_the_terminal_wherever_its_streams_go(data_dir, with_volumes, redirect):
    session = on_terminal(f"down --purge --data-dir {data_dir.root}", (PURGE_QUESTION, "y\n"), redirect=redirect)
    assert session.screen.count(with_volumes[0]) == 1
    assert PURGE_QUESTION not in session.redirected
    assert (session.exit_code, data_dir.root.exists()) == (0, False)


@pytest.mark.parametrize(("option", "redirect"), [("--yes", ()), ("--force", ("stdin",))])
def test_purge_does_not_ask_a_script(data_dir, with_volumes, option, redirect):
    session = on_terminal(f"down --purge {option} --data-dir {data_dir.root}", redirect=redirect)
    assert with_volumes[0] in session.screen + session.redirected
    assert (session.exit_code, data_dir.root.exists()) == (0, False)


def test_down_only_warns_in_the_directory_of_a_compose_project(data_dir, tmp_path, monkeypatch):
    (tmp_path / "compose.yaml").touch()
    monkeypatch.chdir(tmp_path)
    line = f"down --data-dir {data_dir.root}"
    session = on_terminal(line)
    assert session.screen.endswith("`windlass compose down`\nWindlass is down\n")
    assert "until `windlass up`" in session.screen
    assert session.exit_code == 0
    assert on_terminal(f"{line} --yes").screen == "Windlass is down\n"
    assert "`windlass compose down`" in run_windlass(line).stderr


def test_purge_names_the_data_that_it_leaves(data_dir, tmp_path):
    notes = data_dir.agent("n1") / "volumes/local/.retained"
    notes.mkdir(parents=True)
    (notes / "1").write_text(f"{tmp_path}\nthe Docker volume stays")
    assert "the Docker volume stays" in windlass(data_dir, "down", "--purge").stdout.splitlines()


def test_only_a_forced_purge_abandons_what_a_plugin_has_created(data_dir):
    (data_dir.root / "outlives-purge").mkdir()
    (data_dir.root / "outlives-purge/pools").write_text("the machine cpu-1\n")
    error = windlass(data_dir, "down", "--purge", "--yes").error
    assert str(error).endswith("the machine cpu-1\nNothing was changed. To abandon them, add --force.")
    session = on_terminal(f"down --purge --force --data-dir {data_dir.root}", ("Continue?", "n\n"))
    assert "--purge does not remove:\n  the machine cpu-1\n" in session.screen
    assert data_dir.root.exists()
    assert windlass(data_dir, "down", "--purge", "--force").exit_code == 0
    assert not data_dir.root.exists()


def test_advice_to_purge_names_the_data(data_dir, with_volumes):
    result = windlass(data_dir, "join", "127.0.0.1:1", "--token", "a.b", "--ca-cert-hash", "sha256:0")
    assert f"`windlass down --purge` (which deletes the data of {', '.join(with_volumes)})" in str(result.error)


def test_no_other_message_advises_a_purge():
    source = Path(down.__file__).parents[1]
    assert [path.name for path in source.rglob("*.py") if "down --purge" in path.read_text()] == ["volumes.py"]


def test_down_finds_its_processes_after_run_was_deleted(data_dir):
    processes, wait = ProcessTable(data_dir.run, data_dir.logs), "import signal; signal.pause()"
    ours = processes.start("manager", [sys.executable, "-S", "-c", wait, "windlass.cli"])
    other = processes.start("apiserver", ["sleep", "infinity"])
    try:
        wait_until(lambda: b"windlass.cli" in Path(f"/proc/{ours.pid}/cmdline").read_bytes())
        shutil.rmtree(data_dir.run)
        (data_dir.root / "state.db.corrupt-1").touch()
        assert windlass(data_dir, "down", "--purge").exit_code == 0
        assert (ours.running, other.running, data_dir.root.exists()) == (False, True, False)
    finally:
        ours.stop(0)
        other.stop(0)


def test_purge_keeps_the_only_key_to_a_zookeeper_tree(data_dir):
    Cluster("zookeeper://127.0.0.1:1", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)
    data_dir.zookeeper_credentials.write_text("windlass:secret")
    output = windlass(data_dir, "down", "--purge").output
    assert list(data_dir.root.iterdir()) == [data_dir.zookeeper_credentials]
    assert "the only key to the ZooKeeper tree" in output
    assert "data removed" not in output


@pytest.mark.parametrize(("content", "error"), [('{"version": 2}', "has format version 2"), ("", "is damaged")])
def test_unreadable_options_are_rejected(data_dir, content, error):
    assert json.loads(data_dir.cluster_file.read_text())["version"] == 1
    data_dir.cluster_file.write_text(content)
    with pytest.raises(ConfigError, match=error):
        Cluster.load(data_dir)


def test_up_accepts_the_store_of_a_plugin(tmp_path, monkeypatch):
    (tmp_path / "shelf_store.py").write_text(STORE_PLUGIN)
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    started = []
    monkeypatch.setattr(up, "start_cluster", lambda cluster, *_, **__: started.append(cluster.store))
    result = windlass(DataDir(tmp_path / "d"), "up", "--runtime", "hollow", "--store", "shelf://a/b")
    assert started == ["shelf://a/b"], result.output


def check_store(data_dir, url):
    preflight.check_store(data_dir, Cluster(url, "hollow", 7443, "n1", "127.0.0.1", ""), Drivers.recall(data_dir))


def test_an_unreachable_ensemble_is_reported_at_once_and_fatal_if_it_is_new(data_dir, monkeypatch, capsys):
    monkeypatch.setattr(preflight, "NEW_STORE_SECONDS", -1)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        server = f"127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises(StoreUnavailableError, match=rf"at {server} \(Connection refused\); start ZooKeeper"):
            check_store(data_dir, f"zookeeper://me:secret@{server}")
        StoreMarker(data_dir.root, f"zookeeper://{server}").set()
        check_store(data_dir, f"zookeeper://{server}")
    assert capsys.readouterr().err.count("Waiting for ZooKeeper: no ZooKeeper server is reachable") == 2


@pytest.mark.parametrize("servers", ["host:port", "host:99999", "a..b:1"])
def test_a_malformed_server_is_rejected(data_dir, servers):
    with pytest.raises(ConfigError, match="expected host:port"):
        check_store(data_dir, f"zookeeper://{servers}")


def test_status_shows_failed_checks_and_warnings(capsys):
    readyz = 500, b"[+]ping ok\n[-]store failed: full\n[!]unreadable\nreadyz check failed\n"
    assert not add_api(StatusReport(prints=True), SimpleNamespace(server="URL", fetch=lambda _: readyz))
    assert capsys.readouterr() == ("API URL: not ready: store failed: full\n", "warning: unreadable\n")


@pytest.mark.parametrize("name", ["a:b", "a\nb", "a\udcffb"])
def test_a_path_that_kubeconfig_or_a_unit_cannot_name_is_rejected_at_once(tmp_path, name):
    assert "in its path" in str(windlass(DataDir(tmp_path / name), "up").error)
    assert list(tmp_path.iterdir()) == []


def test_a_plugins_directory_is_not_split_at_a_colon(tmp_path):
    (tmp_path / "a:b").mkdir()
    assert "has a ':'" in windlass(DataDir(tmp_path / "d"), "up", "--plugins-dir", str(tmp_path / "a:b")).output
