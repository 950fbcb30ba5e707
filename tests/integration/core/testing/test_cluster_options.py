"""The test kit's child process, session fixture, required plugins and inputs of `apply`."""

import gc
import os
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from tests.support.pods import pod_manifest
from windlass.errors import BadRequestError, PluginError, WindlassError
from windlass.testing.cluster import ClusterOptions, InProcessCluster

STAMPING = """
import os

from windlass import hookimpl

print("importing")


@hookimpl
def on_startup():
    open(__file__ + ".pid", "w").write(str(os.getpid()))
"""
FAILING = """
from windlass import hookimpl


@hookimpl
def {hook}():
    raise ValueError("no license file")
"""
SESSION = """
import pytest

@pytest.fixture(scope="session")
def windlass_session_options():
    return {"nodes": 2}
"""


@pytest.fixture
def plugin(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)

    def write(source):
        (tmp_path / "kit_plugin.py").write_text(source)
        return import_module("kit_plugin")

    yield write
    sys.modules.pop("kit_plugin", None)


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def test_a_cluster_runs_in_a_child_process(tmp_path, plugin):
    options = ClusterOptions(out_of_process=True, plugins=[plugin(STAMPING)], labels={"node1": {"disk": "ssd"}})
    thresholds = gc.get_threshold()
    with InProcessCluster(tmp_path / "cluster", options) as cluster:
        cluster.apply(pod_manifest("web", nodeSelector={"disk": "ssd"}))
        cluster.wait_for("pods", "web", lambda it: it["status"]["phase"] == "Running")
        pid = int((tmp_path / "kit_plugin.py.pid").read_text())
        assert pid != os.getpid()
        assert gc.get_threshold() == thresholds
        assert cluster.server in cluster.kubeconfig.read_text()
        with pytest.raises(WindlassError, match="remove out_of_process"):
            cluster.faults.hang("GET", "*")
        with pytest.raises(WindlassError, match="remove out_of_process"):
            cluster.fail_runtime("node1", "pull_image")
    assert not Path(f"/proc/{pid}").exists()


@pytest.mark.parametrize(
    ("options", "message"), [({"plugins": ["absent"]}, "no plugin named 'absent'"), ({"virtual_clock": True}, "remove")]
)
def test_a_child_that_cannot_start_reports_why(tmp_path, options, message):
    with pytest.raises(WindlassError, match=message):
        InProcessCluster(tmp_path, ClusterOptions(out_of_process=True, **options)).start()


@pytest.mark.parametrize(
    "hook", ["register_controllers", "register_admission_plugins", "register_scheduler_plugins", "on_startup"]
)
def test_a_plugin_whose_hook_raises_stops_the_cluster(windlass_cluster_factory, plugin, hook):
    with pytest.raises(PluginError, match="no license file"):
        windlass_cluster_factory(plugins=[plugin(FAILING.format(hook=hook))])


def test_apply_takes_files_and_lists(windlass_cluster, tmp_path):
    file = tmp_path / "maps.yaml"
    file.write_text("kind: List\nitems:\n- {apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n", "utf-16")
    listed = {"apiVersion": "v1", "kind": "List", "items": [config_map("b"), config_map("c")]}
    generated = {**config_map(""), "metadata": {"generateName": "d"}}
    applied = windlass_cluster.apply(file, listed, generated)
    assert [one["metadata"]["name"][0] for one in applied] == ["a", "b", "c", "d"]
    file.write_text("a: [")
    with pytest.raises(BadRequestError, match=r"maps\.yaml"):
        windlass_cluster.apply(file)


def test_apply_removes_only_the_keys_that_it_set(windlass_cluster):
    windlass_cluster.apply(config_map("c", kept="1", dropped="2"))
    windlass_cluster.patch("configmaps", "c", {"data": {"patched": "3"}})
    (applied,) = windlass_cluster.apply(config_map("c", kept="4"))
    assert applied["data"] == {"kept": "4", "patched": "3"}


def test_modules_share_the_session_cluster(tmp_path):
    (tmp_path / "conftest.py").write_text(SESSION)
    head = "def test(windlass_session_cluster):\n    "
    (tmp_path / "test_a.py").write_text(f"{head}windlass_session_cluster.apply({config_map('c')})\n")
    (tmp_path / "test_b.py").write_text(
        f"{head}assert windlass_session_cluster.get('configmaps', 'c') and windlass_session_cluster.get('nodes', 'node2')\n"
    )
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert "2 passed" in done.stdout, done.stdout
