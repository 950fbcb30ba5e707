"""An image has nothing that git ignores, whichever of its files has the rule."""

import os
import pwd
import subprocess
from types import SimpleNamespace

import pytest

from tests.support.python_images import write_files
from windlass_images.building.errors import BuildError
from windlass_images.building.ignoring import IgnoreFiles
from windlass_images.building.layers import Directory
from windlass_images.building.sources import select_files

pytestmark = pytest.mark.git
FILES = {"app.py": "", "key.pem": "", "deploy/key.pem": "", ":(odd).py": ""}
KEPT = {"app.py", ":(odd).py"}


def git(directory, *commands):
    for command in commands:
        identity = ["-c", "user.name=a", "-c", "user.email=a@b", "-c", "protocol.file.allow=always"]
        subprocess.run(["git", *identity, *command.split()], cwd=directory, check=True, capture_output=True)


def selected(root):
    found = select_files(root, (), pytest.fail)
    return {name for name, member in found.items() if member != Directory() and ".git" not in name}


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    for name in ("XDG_CONFIG_HOME", "GIT_CONFIG_GLOBAL", "SUDO_UID"):
        monkeypatch.delenv(name, raising=False)
    return write_files(tmp_path / "home", {"rules": "*.pem"})


@pytest.fixture
def project(tmp_path, home):
    root = write_files(tmp_path / "project", FILES)
    git(root, "init", "add app.py", "commit -m first")
    return root


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("home/.config/git/ignore", "*.pem"),
        ("home/.gitconfig", "[core]\nexcludesFile = ~/rules"),
        ("project/.git/config", "[core]\nexcludesFile = ~/rules"),
        ("project/.git/info/exclude", "*.pem"),
    ],
)
def test_each_source_of_rules_counts(tmp_path, project, file, text):
    assert selected(project) == set(FILES)
    write_files(tmp_path, {file: text})
    assert selected(project) == KEPT
    assert selected(project / "deploy") == set()


@pytest.mark.parametrize("path", [os.defpath, "/nonexistent"], ids=["with git", "without git"])
@pytest.mark.parametrize("is_sudo", [False, True])
def test_the_global_file_counts_outside_a_repository_and_under_sudo(tmp_path, home, monkeypatch, path, is_sudo):
    write_files(home, {".config/git/ignore": "*.pem"})
    monkeypatch.setenv("PATH", path)
    if is_sudo:
        monkeypatch.setenv("HOME", str(tmp_path / "root"))
        monkeypatch.setenv("SUDO_UID", "1234")
        monkeypatch.setattr(pwd, "getpwuid", {1234: SimpleNamespace(pw_dir=str(home))}.get)
    assert selected(write_files(tmp_path / "plain", FILES)) == KEPT


def test_a_worktree_has_the_rules_of_its_repository(tmp_path, project):
    git(project, "worktree add ../linked")
    write_files(project, {".git/info/exclude": "*.pem"})
    assert selected(write_files(tmp_path / "linked", FILES)) == KEPT


def test_a_submodule_has_its_own_rules(tmp_path, project, home):
    outer = write_files(tmp_path / "outer", {"public.pem": ""})
    git(outer, "init", f"submodule add {project} lib")
    write_files(outer, {".git/modules/lib/info/exclude": "*.pem", "lib/key.pem": "", "lib/new.py": ""})
    write_files(home, {".config/git/ignore": "lib/\n*.py"})
    assert selected(outer) == {"public.pem", "lib/app.py"}


def test_a_personal_rule_leaves_tracked_files_in(project, home):
    write_files(project, {"deploy/ca.pem": "", "forced.log": "", ".gitignore": "*.log"})
    git(project, "add -f deploy/ca.pem forced.log")
    write_files(home, {".gitignore": "*.pem\ndeploy/", ".gitconfig": "[core]\nexcludesFile = ~/.gitignore"})
    assert selected(project) == {*KEPT, "deploy/ca.pem"}


def test_the_variables_of_a_hook_and_the_programs_of_a_repository_are_not_used(project, home, monkeypatch):
    write_files(project, {".git/config": f"[core]\nfsmonitor = touch {home}/ran #\nexcludesFile = ~/rules"})
    monkeypatch.setenv("GIT_LITERAL_PATHSPECS", "1")
    monkeypatch.setenv("GIT_COMMON_DIR", "/nonexistent")
    assert selected(project) == KEPT
    assert not (home / "ran").exists()


def test_nothing_is_built_if_git_cannot_read_its_configuration(project, home):
    write_files(home, {".gitconfig": "[core"})
    with pytest.raises(BuildError, match=r"git cannot report what it ignores in .*: fatal: bad config line"):
        select_files(project, (), print)


def test_without_git_a_file_below_an_ignored_directory_is_ignored(tmp_path):
    write_files(tmp_path, {".gitignore": "private/", "private/deploy/key": "", "public/key": ""})
    rules = IgnoreFiles(tmp_path, tmp_path / "missing")
    assert rules.is_ignored(tmp_path / "private/deploy/key")
    assert not rules.is_ignored(tmp_path / "public/key")
