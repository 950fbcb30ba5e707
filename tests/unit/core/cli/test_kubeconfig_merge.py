"""`windlass kubeconfig --merge` adds its own entries and changes nothing else."""

import difflib
import json
import os
import pwd
import tempfile
from pathlib import Path

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.needs import needs
from windlass.cli import sudo
from windlass.client.kubeconfig import Kubeconfig, parse_kubeconfig
from windlass.plugin.hostfs.privileges import Ability

MINE = """\
# my clusters
apiVersion: v1
kind: Config
clusters:
  - name: windlass  # not the local one
    cluster:
      server: https://work.example:6443

# identities
users:
- name: admin
  user: {token: mine}
- name: "y"
  user: {token: "1e3"}
contexts:
- context: {cluster: windlass, user: admin}
  name: windlass
current-context: windlass
preferences: {colors: true}
"""


@pytest.fixture
def config(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path / "data"))
    for name in ("KUBECONFIG", "SUDO_UID"):
        monkeypatch.delenv(name, raising=False)
    create_cluster(tmp_path / "data")
    (tmp_path / ".kube").mkdir()
    return tmp_path / ".kube/config"


def create_cluster(data_dir, port=6443):
    data_dir.mkdir(exist_ok=True)
    cluster = {"name": "windlass", "cluster": {"server": f"https://127.0.0.1:{port}"}}
    user = {"name": "admin", "user": {"token": f"secret-{port}"}}
    (data_dir / "admin.kubeconfig").write_text(yaml.safe_dump({"clusters": [cluster], "users": [user]}))


def merge(*options):
    result = run_windlass(["kubeconfig", "--merge", *map(str, options)])
    assert result.exit_code == 0, result.output
    return result.output


def reaches(path, context=""):
    transport = Kubeconfig([path], context).transport()
    return transport.server, transport._token


def removed_lines(before, after):
    return [line for line in difflib.ndiff(before.splitlines(), after.splitlines()) if line.startswith("-")]


LOCAL = ("https://127.0.0.1:6443", "secret-6443")
WORK = ("https://work.example:6443", "mine")


def test_a_new_file_is_private_and_uses_the_context(config):
    config.parent.rmdir()
    assert "it is the current context" in merge()
    assert (reaches(config), config.stat().st_mode & 0o777, list(config.parent.iterdir())) == (LOCAL, 0o600, [config])


def test_names_comments_and_the_current_context_are_kept(config):
    config.write_text(MINE)
    assert "kubectl config use-context windlass-2" in merge()
    assert (reaches(config), reaches(config, "windlass-2")) == (WORK, LOCAL)
    assert removed_lines(MINE, config.read_text()) == []
    merge("--use")
    assert (reaches(config), removed_lines(MINE, config.read_text())) == (LOCAL, ["- current-context: windlass"])


def test_the_list_of_control_planes_is_merged_and_updated(config, tmp_path):
    source = tmp_path / "data/admin.kubeconfig"
    document = yaml.safe_load(source.read_text())
    for servers in (["https://a", "https://b"], ["https://b", "https://c"], []):
        listed = [{"name": "windlass.dev/api-servers", "extension": {"servers": servers}}] if servers else []
        document["clusters"][0]["cluster"]["extensions"] = listed
        source.write_text(yaml.safe_dump(document))
        merge()
        (merged,) = yaml.safe_load(config.read_text())["clusters"]
        assert merged["cluster"]["extensions"][1:] == listed


def test_merging_again_writes_nothing(config):
    config.write_text(MINE)
    merge()
    before = config.stat()
    assert "is up to date" in merge()
    assert (config.stat().st_ino, config.stat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


def test_a_recreated_cluster_updates_its_renamed_entries(config, tmp_path):
    config.write_text(MINE)
    merge()
    config.write_text(config.read_text().replace("windlass-2", "laptop"))
    create_cluster(tmp_path / "data", 7443)
    merge()
    assert (reaches(config), reaches(config, "laptop")) == (WORK, ("https://127.0.0.1:7443", "secret-7443"))
    assert removed_lines(MINE, config.read_text()) == []
    assert len(yaml.safe_load(config.read_text())["contexts"]) == 2


def test_two_clusters_get_two_contexts(config, tmp_path):
    create_cluster(tmp_path / "second", 7443)
    merge()
    merge("--data-dir", tmp_path / "second")
    assert (reaches(config), reaches(config, "windlass-2")[1]) == (LOCAL, "secret-7443")


@pytest.mark.parametrize(
    "content",
    [
        MINE.replace("\n", "\r\n").encode("utf-16"),
        f"---\n{MINE}---".encode(),
        json.dumps(yaml.safe_load(MINE)).encode(),
        f"# flow style\n{json.dumps(yaml.safe_load(MINE))}".encode(),
    ],
    ids=["utf-16", "markers", "json", "flow"],
)
def test_other_layouts_keep_their_content(config, content):
    config.write_bytes(content)
    merge()
    merged = parse_kubeconfig(config.read_text(), config)
    for section in ("clusters", "users", "contexts"):
        del merged[section][-1]
    assert (merged, reaches(config, "windlass-2")) == (yaml.safe_load(MINE), LOCAL)


def test_kubectls_empty_file_is_filled(config):
    config.write_text('# new\napiVersion: v1\nclusters: null\ncontexts: []\ncurrent-context: ""\nusers:\n')
    merge()
    assert (reaches(config), config.read_text()[:6]) == (LOCAL, "# new\n")


def test_a_symlink_and_its_mode_are_kept(config, tmp_path):
    real = tmp_path / "dotfiles"
    real.write_text(MINE)
    real.chmod(0o640)
    config.symlink_to(real)
    assert "chmod 600" in merge()
    assert (config.is_symlink(), real.stat().st_mode & 0o777, reaches(real, "windlass-2")) == (True, 0o640, LOCAL)


def test_names_in_every_file_of_the_variable_are_avoided(config, tmp_path, monkeypatch):
    first, own = tmp_path / "first", tmp_path / "data/admin.kubeconfig"
    first.touch()
    config.write_text(MINE)
    original = own.read_text()
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, [own, tmp_path / "absent", first, config])))
    merge()
    assert (reaches(first, "windlass-2"), config.read_text(), own.read_text()) == (LOCAL, MINE, original)
    assert Kubeconfig([first, config]).server == WORK[0]


@pytest.mark.parametrize(("name", "cause"), [("config", "invalid YAML"), ("config.lock", "another program")])
def test_a_broken_or_locked_file_is_left_alone(config, name, cause):
    (config.parent / name).write_text("clusters: [")
    assert cause in str(run_windlass(["kubeconfig", "--merge"]).error)
    assert {path.name: path.read_text() for path in config.parent.iterdir()} == {name: "clusters: ["}


@pytest.mark.parametrize("separator", ["", "---\n"])
def test_a_file_with_several_kubeconfigs_is_left_alone(config, separator):
    config.write_text(MINE + separator + MINE)
    assert "several kubeconfigs" in str(run_windlass(["kubeconfig", "--merge"]).error)
    assert config.read_text() == MINE + separator + MINE


@needs(Ability.SWITCH_USER | Ability.CHOWN)
def test_sudo_writes_the_invoking_users_file(config, monkeypatch):
    with tempfile.TemporaryDirectory(dir="/tmp") as home:  # other users cannot enter tmp_path
        os.chown(home, 4321, 4322)
        monkeypatch.setattr(sudo.pwd, "getpwuid", lambda uid: pwd.struct_passwd(("user", "", uid, 4322, "", home, "")))
        monkeypatch.setenv("SUDO_UID", "4321")
        monkeypatch.setenv("SUDO_COMMAND", "/bin/bash")
        merge()
        assert (reaches(config), list(Path(home).iterdir())) == (LOCAL, [])
        monkeypatch.setenv("SUDO_COMMAND", "/usr/local/bin/windlass kubeconfig --merge")
        merge()
        assert [(path.stat().st_uid, path.stat().st_gid) for path in Path(home).rglob("*")] == [(4321, 4322)] * 2
        assert (reaches(Path(home, ".kube/config")), os.geteuid()) == (LOCAL, 0)
