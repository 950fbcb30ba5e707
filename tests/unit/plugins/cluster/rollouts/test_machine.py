"""What a machine installs, and which of its processes load it."""

import hashlib
import json
import sys
import zipfile
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.support.oidc import Documents, providing
from tests.support.small_wheels import write_wheel
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.rollout_default import Default, note_new_machine
from windlass.config import load_config
from windlass.config.cluster_plugins import FILE_VARIABLE, NODE_VARIABLE, extend_path, read_entries
from windlass.version import __version__, commit
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine import inspection, plugin_sets, releases, wheels
from windlass_cluster.rollouts.machine.hosts import accepts_rollouts, adopt_default
from windlass_cluster.rollouts.machine.plugin_sets import PluginSets, concerned_processes
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.machine.wheels import download, unpack_wheel
from windlass_cluster.rollouts.model import Change, File, Plugin, Rollout, RolloutError

CONTROL_PLANE = Cluster("sqlite", "hollow", 6443, "node", "127.0.0.1", "")
EVERY_PROCESS = ("apiserver", "manager", "hostagent")


def entry(*hooks, **fields):
    defaults = {"paths": ["wheels/1"], "config": {}, "skipped_nodes": []}
    return {"name": "sample", "version": "1", "entry_points": ["sample"], "hooks": hooks, **defaults, **fields}


def host_of(root, cluster=CONTROL_PLANE, wheel=None):
    return Host(cluster, DataDir(root), ProcessTable(root, root), lambda _file: wheel, lambda: {"node": {}})


def plugin_of(*filenames, name="sample", **fields):
    files = [{"filename": filename, "sha256": "0" * 64, "size": 1} for filename in filenames]
    return Plugin(name, "1", entry_points=(name,), builds=({"files": files},), **fields)


def test_a_file_with_another_hash_is_not_kept(tmp_path):
    file = File("sample.whl", hashlib.sha256(b"right").hexdigest(), 5)
    with pytest.raises(RolloutError, match="SHA-256"):
        download(tmp_path, lambda _file: [b"wrong"], file)
    assert not [path for path in tmp_path.rglob("*") if path.is_file()]
    assert download(tmp_path, lambda _file: [b"ri", b"ght"], file).read_bytes() == b"right"
    with pytest.raises(RolloutError, match="not a file name"):
        download(tmp_path, lambda _file: [b"right"], replace(file, name="../sample.whl"))


class Mirror(Documents):
    def do_GET(self):
        self.send_response(200 if self.headers["Authorization"] == "Basic YW5uOm9wZW4=" else 401)
        self.end_headers()
        self.wfile.write(b"12345")


def test_a_large_file_comes_from_a_mirror_with_pips_ca_and_password(tmp_path, monkeypatch):
    with providing(tmp_path) as index:
        index.RequestHandlerClass = Mirror
        file = File("sample.whl", hashlib.sha256(b"12345").hexdigest(), 5, f"{index.url}/sample.whl")
        with pytest.raises(RolloutError, match="certificate verify failed"):
            download(tmp_path, None, file)
        monkeypatch.setenv("REQUESTS_CA_BUNDLE", index.options["ca_file"])
        for url, cause in ((file.url, "401"), (tmp_path.as_uri(), "file:")):
            with pytest.raises(RolloutError, match=f"cannot download sample.whl: .*{cause}"):
                download(tmp_path, None, replace(file, url=url))
        monkeypatch.setenv("HOME", str(tmp_path))
        (tmp_path / ".netrc").write_text("machine 127.0.0.1 login ann password open\n")
        assert download(tmp_path, None, file).read_bytes() == b"12345"


def test_a_download_is_limited_and_not_repeated(tmp_path):
    file = File("sample.whl", hashlib.sha256(b"right").hexdigest(), 5)
    with pytest.raises(RolloutError, match="larger than was recorded"):
        download(tmp_path, lambda _file: [b"right", b"more"], file)
    assert download(tmp_path, lambda _file: [b"right"], file) == download(tmp_path, lambda _file: [b"wrong"], file)


def test_a_wheel_that_unpacks_to_too_much_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setattr(wheels, "MAX_UNPACKED_BYTES", 10)
    with pytest.raises(RolloutError, match="unpacks to more than"):
        unpack_wheel(write_wheel(tmp_path, "sample", "1"), tmp_path / "target")


@pytest.mark.parametrize("name", ["../outside.py", "{root}/outside.py", "a-1.data/purelib/../../../outside.py"])
def test_a_wheel_cannot_write_outside_its_directory(tmp_path, name):
    with zipfile.ZipFile(tmp_path / "a.whl", "w") as wheel:
        wheel.writestr(name.format(root=tmp_path), "")
    with pytest.raises(RolloutError, match="outside its directory"):
        unpack_wheel(tmp_path / "a.whl", tmp_path / "target")
    assert not (tmp_path / "outside.py").exists()


def test_only_importable_files_are_unpacked(tmp_path):
    with zipfile.ZipFile(tmp_path / "a.whl", "w") as wheel:
        for name in ("a/__init__.py", "a-1.data/platlib/b.py", "a-1.data/scripts/tool", "empty/"):
            wheel.writestr(name, "")
    unpack_wheel(tmp_path / "a.whl", tmp_path / "target")
    assert {path.name for path in (tmp_path / "target").iterdir()} == {"a", "b.py"}


@pytest.mark.parametrize(
    ("old", "new", "processes"),
    [
        ([], [entry("register_routes", "register_config_schema")], ("apiserver",)),
        ([entry("register_scheduler_plugins")], [], ("manager",)),
        ([], [entry("register_commands")], ()),
        ([], [entry("on_startup")], EVERY_PROCESS),
        ([], [entry("on_startup", skipped_nodes=["node"])], ("apiserver", "manager")),
        ([entry("on_startup", skipped_nodes=["node"])], [entry("on_startup")], ("hostagent",)),
        ([entry("register_routes")], [entry("register_routes", config={"sample": {"a": 1}})], ("apiserver",)),
        ([entry("register_routes")], [entry("register_runtimes", paths=["wheels/2"])], ("apiserver", "hostagent")),
    ],
)
def test_only_the_processes_that_a_change_concerns_restart(tmp_path, old, new, processes):
    assert concerned_processes(host_of(tmp_path), old, new) == processes


@pytest.mark.parametrize(
    ("plugins", "message"),
    [
        ([plugin_of("click-1-py3-none-any.whl", name="click")], "also installed in Windlass's own environment"),
        ([plugin_of("click-1-py3-none-any.whl")], "it needs click 1"),
        ([plugin_of("sample-1-cp27-cp27m-win32.whl")], "does not support"),
        ([plugin_of("lib-1-py3-none-any.whl"), plugin_of("lib-2-py3-none-any.whl", name="b")], "another plugin needs"),
    ],
)
def test_a_set_that_does_not_fit_the_machine_is_rejected(tmp_path, plugins, message):
    with pytest.raises(RolloutError, match=message):
        PluginSets().prepare(host_of(tmp_path), Rollout(plugins=tuple(plugins)))


def test_a_worker_installs_nothing_that_the_selector_excludes(tmp_path):
    host = host_of(tmp_path, replace(CONTROL_PLANE, joined="https://127.0.0.1:1"))
    plugin = plugin_of("sample-1-py3-none-any.whl", node_selector="gpu")
    assert PluginSets().prepare(host, Rollout(plugins=(plugin,))) == Plan()


def test_a_plugin_that_is_not_allowed_is_never_imported(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text('[plugins]\nallowed = ["other"]\n')
    wheel = write_wheel(tmp_path, "sample", "1", plugin="raise SystemExit(1)")
    host = host_of(tmp_path, replace(CONTROL_PLANE, config=str(config)), wheel)
    plugin = plugin_of(wheel.name, config={"its-section": {"a": 1}})
    assert PluginSets().prepare(host, Rollout(plugins=(plugin,))).processes == ()


def test_only_what_has_changed_is_fetched_and_watched(tmp_path, monkeypatch):
    monkeypatch.setattr(plugin_sets, "_checked", lambda _host, entries: entries)
    wheel, step = write_wheel(tmp_path, "sample", "1", plugin=""), PluginSets()
    first = plugin_of(wheel.name, f"windlass_orchestrator-{__version__}-py3-none-any.whl")
    host = host_of(tmp_path, wheel=wheel)
    step.apply(host, step.prepare(host, Rollout(plugins=(first,))))
    assert read_entries(host.data_dir.cluster_plugins)[0]["paths"] == [f"wheels/{'0' * 64}"]
    wheel.unlink()
    assert step.prepare(host, Rollout(plugins=(first, plugin_of(name="second")))).plugins == ("second",)


def test_the_clusters_plugins_are_not_part_of_the_machines_environment(tmp_path, monkeypatch):
    directory = RolloutDir(DataDir(tmp_path))
    unpack_wheel(write_wheel(tmp_path, "sample", "1"), directory.wheels / "1")
    monkeypatch.setattr(sys, "path", [str(directory.wheels / "1")])
    assert plugin_sets.own_environment(directory)["distributions"] == {}


def test_a_node_that_the_selector_matches_installs_the_plugin(tmp_path):
    host = host_of(tmp_path, replace(CONTROL_PLANE, joined="https://127.0.0.1:1"))
    with pytest.raises(RolloutError, match="was not resolved for this machine"):
        PluginSets().prepare(host, Rollout(plugins=(Plugin("sample", "1", node_selector="!gpu"),)))


def test_a_plugin_that_ends_its_check_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setattr(plugin_sets, "run_child", lambda *_: None)
    with pytest.raises(RolloutError, match="terminated the process"):
        PluginSets().prepare(host_of(tmp_path), Rollout(plugins=(plugin_of(),)))


def test_the_check_tolerates_only_names_that_the_cluster_lacks(tmp_path, monkeypatch):
    monkeypatch.setattr(
        inspection, "PluginManager", lambda config: SimpleNamespace(load=dict, config=config, records={})
    )
    monkeypatch.setattr(inspection, "find_problems", lambda _manager: ["unknown name", "it fails"])
    monkeypatch.setattr(inspection, "name_mistakes", lambda *_: ["unknown name"])
    with pytest.raises(SystemExit, match=r"^it fails$"):
        inspection.main(str(tmp_path / "result"))


def test_an_upgrade_skips_a_machine_that_has_the_release_and_checks_the_others_again(tmp_path, monkeypatch):
    monkeypatch.setattr(releases.Installation, "current", lambda: releases.Installation(tmp_path, tmp_path))
    monkeypatch.setattr(releases, "find_problem", lambda *_: "it is read-only")

    def prepare(version):
        change = Change(parameters={"version": version, "commit": commit()})
        return releases.UpgradeStep().prepare(host_of(tmp_path), Rollout(change=change))

    assert prepare(__version__) == Plan()
    with pytest.raises(RolloutError, match="read-only"):
        prepare("99")


def test_a_restart_reports_only_the_processes_that_are_stopped(tmp_path):
    host = replace(host_of(tmp_path), processes=SimpleNamespace(running=lambda: {"apiserver", "hostagent"}))
    assert releases.RestartStep().describe(host) == {"stopped": ["manager"]}


def test_the_machines_file_overrides_the_clusters_section(tmp_path, monkeypatch):
    entries = [entry(config={"sample": {"a": 1, "b": 1}}, skipped_nodes=["skipped"])]
    (tmp_path / "plugins.json").write_text(json.dumps(entries))
    (tmp_path / "own.toml").write_text("[plugins.config.sample]\nb = 2\n")
    monkeypatch.setenv(FILE_VARIABLE, str(tmp_path / "plugins.json"))
    assert load_config(tmp_path / "own.toml").plugins.config == {"sample": {"a": 1, "b": 2}}
    monkeypatch.setenv(NODE_VARIABLE, "skipped")
    assert load_config(None).plugins.blocked == ("sample",)
    monkeypatch.setattr(sys, "path", ["own"])
    monkeypatch.setattr(sys, "executable", sys.executable)
    extend_path()
    assert sys.path == ["own", str(tmp_path / "wheels/1")]


@pytest.mark.parametrize(
    ("existing", "cluster_accepts", "text", "accepts"),
    [
        ((), False, "", True),
        ((), True, "[plugins.config.windlass-cluster]\naccept_rollouts = false", False),
        ((), True, '[plugins]\nblocked = ["windlass-rollouts"]', False),
        (("pki/ca.crt", "cluster.json"), True, "", False),
        (("pki/ca.crt", "cluster.json"), False, "[plugins.config.windlass-cluster]\naccept_rollouts = true", True),
        (("pki/ca.crt",), False, "", False),
        (("pki/ca.crt",), True, "", True),
    ],
    ids=["founder", "opted-out", "blocked", "earlier", "earlier-opted-in", "joins-earlier", "joins"],
)
def test_which_machines_accept_rollouts(tmp_path, existing, cluster_accepts, text, accepts):
    data_dir = DataDir(tmp_path / "data")
    data_dir.prepare()
    for name in existing:
        (data_dir.root / name).touch()
    (tmp_path / "own.toml").write_text(text)
    cluster, directory = replace(CONTROL_PLANE, config=str(tmp_path / "own.toml")), RolloutDir(data_dir)
    note_new_machine(data_dir)
    adopt_default(directory, Rollout(accepts_new_machines=cluster_accepts))
    assert directory.default is not Default.NEW
    assert accepts_rollouts(cluster, directory, Rollout(accepts_new_machines=True)) is accepts
