"""`windlass plugins new`: the next step that it prints, and a project's author, license and workflow."""

import os
import re
import runpy
import shlex
import subprocess
import sys
import tarfile
import tomllib

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.repository import ROOT
from windlass.cli.scaffold import EXTENSIONS, SUMMARIES, WORKFLOW, Scaffold
from windlass.errors import PluginError
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.version import __version__


def test_the_next_step_needs_only_windlass_on_the_path(tmp_path):
    directory = tmp_path / "my plugins"
    directory.mkdir()
    result = run_windlass(["plugins", "new", "--type", "controller", "--directory", str(directory), "mine"])
    commands = result.output.splitlines()[-1].split(" && ")
    assert [shlex.split(command) for command in commands] == [
        ["cd", str(directory / "mine")],
        ["windlass", "plugins", "install", "--editable", ".[test]"],
        [sys.executable, "-m", "pytest"],
    ]


@pytest.fixture
def new(tmp_path):
    def run(*options, kind="admission"):
        return run_windlass(["plugins", "new", "--type", kind, "--directory", str(tmp_path), *options, "mine"])

    return run


@pytest.fixture
def project(tmp_path):
    return tmp_path / "mine"


@pytest.fixture(autouse=True)
def git_config(tmp_path, monkeypatch):
    path = tmp_path / "gitconfig"
    path.touch()
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(path))
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    return path


def metadata(project):
    return tomllib.loads((project / "pyproject.toml").read_text(encoding="utf-8"))["project"]


def workflow(project):
    return yaml.safe_load((project / WORKFLOW).read_text())


def run_step(project, job, name, **variables):
    (step,) = (step for step in workflow(project)["jobs"][job]["steps"] if step.get("name") == name)
    environment = {**os.environ, **workflow(project)["env"], **variables}
    command = ["bash", "-e", "-c", step["run"]]
    return subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("author", ["Zoë 🚢 O'Neil", 'A "B" \\ $name, Inc.'])
def test_the_author_stays_text(new, project, author):
    new("--author", author, "--license", "MIT")
    assert metadata(project)["authors"] == [{"name": author}]
    assert f" {author}\n" in (project / "LICENSE").read_text(encoding="utf-8")


@pytest.mark.git
def test_the_default_author_is_gits_user(new, project, git_config):
    git_config.write_text("[user]\nname = From Git\nemail = private@example.com\n")
    new()
    assert metadata(project)["authors"] == [{"name": "From Git"}]


def test_without_git_no_person_is_named(new, project, monkeypatch):
    monkeypatch.setenv("PATH", "")
    new("--license", "BSD-3-Clause")
    assert "authors" not in metadata(project)
    assert ", the authors of windlass-mine\n" in (project / "LICENSE").read_text()


@pytest.mark.parametrize(
    ("options", "name", "title"),
    [
        ((), "Apache-2.0", "Apache License"),
        (("--license", "MIT"), "MIT", "MIT License"),
        (("--license", "BSD-3-Clause"), "BSD-3-Clause", "BSD 3-Clause License"),
    ],
)
def test_the_license_file_matches_the_metadata(new, project, options, name, title):
    new(*options)
    assert metadata(project)["license"] == name
    assert (project / "LICENSE").read_text().strip().startswith(title)


def test_a_private_project_has_no_license(new, project):
    new("--license", "none")
    assert not (project / "LICENSE").exists()
    assert not metadata(project).keys() & {"license", "license-files"}


@pytest.mark.parametrize(
    ("option", "value", "why"),
    [
        ("--author", "two\nlines", "control character"),
        ("--windlass-repository", "https://me:secret@example.com/windlass", "without a user, a password"),
        ("--windlass-repository", "https://example.com/${{ secrets.X }}", "https://HOST/PATH"),
    ],
)
def test_a_bad_option_writes_nothing(new, project, option, value, why):
    assert why in new(option, value).output
    assert not project.exists()


def test_the_workflow_gets_the_repository(new, project):
    new("--windlass-repository", "https://example.com/team/windlass.git")
    assert workflow(project)["env"]["WINDLASS_REPOSITORY"] == "https://example.com/team/windlass.git"


def test_without_a_repository_the_workflow_says_what_to_set(new, project):
    new()
    done = run_step(project, "test", "Install Windlass")
    assert done.returncode == 1
    assert "Set WINDLASS_REPOSITORY" in done.stdout


@pytest.mark.parametrize(("tag", "status"), [("v0.1.0", 0), ("0.1.0", 0), ("v0.2.0", 1), ("v1.0", 1)])
def test_a_release_needs_the_tag_of_its_version(new, project, tag, status):
    new()
    (project / "dist").mkdir()
    (project / "dist/windlass_mine-0.1.0.tar.gz").touch()
    assert run_step(project, "build", "Compare the tag with the version", GITHUB_REF_NAME=tag).returncode == status


@pytest.mark.parametrize("kind", SUMMARIES)
def test_only_a_tested_release_is_published(project, kind):
    Scaffold(kind, "mine").write(project.parent)
    jobs = workflow(project)["jobs"]
    assert [name for name, job in jobs.items() if "id-token" in job.get("permissions", ())] == ["publish"]
    assert (jobs["publish"]["if"], jobs["publish"]["needs"]) == ("github.event_name == 'release'", ["test", "build"])


@pytest.mark.parametrize(("kind", "extension"), EXTENSIONS.items())
def test_a_provider_without_its_extension_gets_the_command_that_installs_it(new, monkeypatch, kind, extension):
    monkeypatch.setitem(sys.modules, f"windlass_{extension}", None)
    assert f"`windlass plugins install WINDLASS_CLONE/plugins/addons/{extension}`" in new(kind=kind).output


def test_an_installed_extension_gets_no_warning(new):
    assert "warning" not in new(kind="machine-provider").output


@pytest.mark.parametrize("kind", EXTENSIONS)
def test_the_workflow_installs_the_extension_from_the_clone(new, project, kind):
    new(kind=kind)
    (folder,) = re.findall(r'"\$clone/(plugins/.*)"', (project / WORKFLOW).read_text())
    assert (ROOT / folder / "pyproject.toml").exists()
    assert metadata(project)["dependencies"] == [f"windlass-orchestrator>={__version__},<1"]


def test_a_provider_cannot_take_its_extensions_name():
    with pytest.raises(PluginError, match="name it after your vendor"):
        Scaffold("machine-provider", "pools")


def test_the_sdist_has_all_files_of_the_tests(new, project):
    new(kind="machine-provider")
    code = "from setuptools import build_meta; build_meta.build_sdist('dist')"
    subprocess.run([sys.executable, "-c", code], cwd=project, capture_output=True, check=True)
    with tarfile.open(project / "dist/windlass_mine-0.1.0.tar.gz") as sdist:
        packed = {name.partition("/tests/")[2] for name in sdist.getnames() if "/tests/" in name}
    assert packed == {"conftest.py", "test_plugin.py"}


@pytest.mark.parametrize("kind", EXTENSIONS)
def test_a_provider_declares_that_a_drill_need_not_silence_it(new, project, kind):
    new(kind=kind)
    module = runpy.run_path(str(project / "windlass_mine/plugin.py"))
    assert module["register_restore_rules"]() == [RestoreRules("mine")]
