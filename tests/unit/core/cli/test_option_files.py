"""Every option of a process can be set in the configuration file."""

import tomllib

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.commands.servers.apiserver import apiserver
from windlass.cli.local.datadir import DataDir
from windlass.config.option_files import read_options
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle import sequence
from windlass_hostagent.command import hostagent

FILE = """
[apiserver]
workers = 2
token_file = "tokens.csv"
[manager]
port = 7000
[hostagent]
runtime = "hollow"
max_pods = 200
eviction_hard = "memory.available<1Gi"
port = 7001
"""


@pytest.fixture
def config(tmp_path):
    def write(text=FILE):
        (tmp_path / "w.toml").write_text(text)
        return tmp_path / "w.toml"

    return write


def test_the_command_line_wins_and_paths_start_at_the_file(config, tmp_path):
    context = apiserver.make_context("apiserver", ["--workers", "3", "--config", str(config())])
    assert (context.params["workers"], context.params["token_file"]) == (3, tmp_path / "tokens.csv")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("max_pod = 1", "hostagent.max_pod is unknown; did you mean max_pods?"),
        ('max_pods = "1"', "hostagent.max_pods: expected an integer, without quotes; found '1'"),
        ("port_fallback = 1", "expected true or false"),
        ("cluster_cidr = [1]", "expected a string"),
        ('log_level = "loud"', "hostagent.log_level: 'loud' is not one of"),
        ("cleanup = true", "hostagent.cleanup is unknown"),
    ],
)
def test_an_invalid_option_names_its_key(config, line, message):
    with pytest.raises(ConfigError) as raised:
        read_options(hostagent, config(f"[hostagent]\n{line}"))
    assert message in str(raised.value)


def test_up_takes_its_choices_from_the_file_and_show_prints_the_result(config, tmp_path, monkeypatch):
    monkeypatch.setattr(sequence, "_start", lambda *_: None)
    where = ("--data-dir", str(tmp_path / "d"))
    result = run_windlass(["up", "--no-restart", "--max-pods", "50", "--config", str(config()), *where])
    assert result.exit_code == 0, result.error
    cluster = Cluster.load(DataDir(tmp_path / "d"))
    assert (cluster.runtime, cluster.max_pods) == ("hollow", 50)
    shown = tomllib.loads(run_windlass(["config", "show", *where]).stdout)
    agent = {key: shown["hostagent"][key] for key in ("max_pods", "eviction_hard", "port", "image_gc_high", "node_ip")}
    assert list(agent.values()) == [200, "memory.available<1Gi", 7001, 85, "127.0.0.1"]
    assert (shown["apiserver"]["workers"], shown["manager"]["port"], shown["plugins"]["deadline_seconds"]) == (
        2,
        7000,
        10,
    )


def test_show_prints_what_the_next_start_uses(config, tmp_path, monkeypatch):
    monkeypatch.setattr(sequence, "_start", lambda *_: None)
    where = ("--data-dir", str(tmp_path / "d"))
    assert run_windlass(["up", "--no-restart", "--runtime", "hollow", "--max-pods", "50", *where]).exit_code == 0
    path = config('[hostagent]\nnode_name = "other"\n[apiserver]\nstore = "memory"')
    shown = tomllib.loads(run_windlass(["config", "show", "--config", str(path), *where]).stdout)
    agent = shown["hostagent"]
    assert (agent["max_pods"], agent["node_name"], shown["apiserver"]["store"]) == (50, "other", "memory")
    assert Cluster.load(DataDir(tmp_path / "d")).store == "sqlite"


def test_show_needs_no_cluster_and_hides_passwords(config, tmp_path):
    path = config('[apiserver]\nstore = "zookeeper://me:hunter2@zk:2181/w"')
    result = run_windlass(["config", "show", "--config", str(path), "--data-dir", str(tmp_path / "none")])
    assert tomllib.loads(result.stdout)["apiserver"]["store"] == "zookeeper://me:***@zk:2181/w"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('[manager]\ncluster_cidr = "10.1.0.0/16"\n[hostagent]\ncluster_cidr = ["10.2.0.0/16"]', "two sections"),
        ('[hostagent]\ndata_dir = "/x"', "pass --data-dir"),
        ('[hostagent]\nnode_ip = "banana"', "node_ip:"),
    ],
)
def test_up_rejects_a_file_before_it_creates_anything(config, tmp_path, text, message):
    result = run_windlass(["up", "--config", str(config(text)), "--data-dir", str(tmp_path / "d")])
    assert message in str(result.error)
    assert not (tmp_path / "d").exists()
