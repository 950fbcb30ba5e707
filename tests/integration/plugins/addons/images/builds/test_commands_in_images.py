"""When the project's commands and collectstatic run again. `inside` runs in a directory that stands for the container."""

import json
import os
import shutil
import subprocess
import sys
import tarfile
from unittest import mock

import pytest

from tests.support.python_images import python_base, write_files
from tests.support.saved_images import docker_archive
from windlass_images.building.errors import BuildError
from windlass_images.building.running import Outcome, inside
from windlass_images.building.running.containers import Containers
from windlass_images.image import LayerWriter

MANAGE = """import django_settings, models, shutil
shutil.copytree("static", django_settings.STATIC_ROOT)
"""
DJANGO = {
    "requirements.txt": "",
    "manage.py": MANAGE,
    "django_settings.py": "import os; os.environ['SECRET_KEY']; STATIC_ROOT = 'collected'",
    "models.py": "",
    "static/site.css": "a {}",
}


@pytest.fixture
def runs(monkeypatch, tmp_path):
    """The titles of the steps that were run."""
    titles, root = [], tmp_path / "container"

    async def run(_containers, step, stack_for, _scratch, directory):
        titles.append(step.title)
        shutil.rmtree(root, ignore_errors=True)
        for name, layer in stack_for(0).layers.items():
            if name != "dependencies":
                subprocess.run(
                    ["/bin/tar", "-xf", layer.blob.path, "-C", root.mkdir(exist_ok=True) or root],
                    check=True,
                    env={"PATH": os.defpath},
                )
        variables = {"PATH": f"{sys.prefix}/bin:{os.defpath}", "PYTHONDONTWRITEBYTECODE": "1", **step.variables}
        request = json.dumps({"commands": step.commands, "variables": variables, "collected": str(root)}).encode()
        command = [sys.executable, "-I", "-S", inside.__file__]
        done = subprocess.run(command, input=request, cwd=root / "app", capture_output=True, check=True)
        line, _, changes = done.stdout.partition(b"\n")
        facts = json.loads(line.decode().replace(str(root), ""))
        if facts["status"]:
            return Outcome(**facts, last_line=done.stderr.decode().strip().rpartition("\n")[2], layer=None)
        (tmp_path / "changes.tar").write_bytes(changes)
        writer = LayerWriter(directory)
        with (
            tarfile.open(tmp_path / "changes.tar") as source,
            writer.opened() as stream,
            tarfile.open(fileobj=stream, mode="w") as tar,
        ):
            for member in source:
                content = source.extractfile(member) if member.isfile() else None
                member.name = f"/{member.name}".removeprefix(f"{root}/")
                member.pax_headers = {}  # they repeat a long name
                tar.addfile(member, content)
        return Outcome(**facts, last_line="", layer=writer.layer)

    monkeypatch.setattr(Containers, "run", run)
    return titles


async def test_commands_run_again_only_after_a_change_of_what_they_used(build, runs):
    settings = {"commands": ["cat in/*.txt >out", "echo more >>out"]}
    first = await build({"requirements.txt": "", "in/a.txt": "a\n", "app.py": ""}, settings=settings)
    assert first.added[-2] == {"app/out": "a\nmore\n"}
    second = await build({"app.py": "edited"}, settings=settings)
    assert (len(runs), second.layer_digests[:-1], second.code["app/app.py"]) == (1, first.layer_digests[:-1], "edited")
    for change, expected in (
        ({"in/a.txt": "A\n"}, "A\n"),
        ({"in/b.txt": "b\n"}, "A\nb\n"),
        ({"requirements.txt": "plain"}, "A\nb\n"),
    ):
        runs.clear()
        assert (await build(change, settings=settings)).added[-2] == {"app/out": f"{expected}more\n"}
        assert len(runs) == 1
    await build(settings=settings, no_cache=True)
    await build(settings={"commands": ["true"]})
    assert len(runs) == 3


async def test_commands_run_again_when_a_link_leads_elsewhere(build, project, runs):
    write_files(project, {"requirements.txt": "", "a": "a", "b": "b"})
    for target in "ab":
        (project / "link").unlink(missing_ok=True)
        (project / "link").symlink_to(target)
        assert (await build(settings={"commands": ["cat link >out"]})).added[-2] == {"app/out": target}


async def test_a_tool_that_compares_times_replaces_old_output(build, project, runs):
    write_files(project, {"requirements.txt": "", "in/a": "1", "out/a": "1", "app.py": "", "README": ""})
    settings = {"commands": ["for file in in/*; do [ $file -nt out/a ] && cp $file out; done; ls; cat out/a >seen"]}
    for text, seconds in (("1", -60), ("2", 60)):
        (project / "in/a").write_text(text)
        os.utime(project / "in/a", (0, (project / "out/a").stat().st_mtime + seconds))
        assert text in [files.get("app/seen", "") for files in (await build(settings=settings)).added]
    await build({"app.py": "edited", "README": "edited"}, settings=settings)
    assert len(runs) == 2


async def test_a_change_to_the_code_itself_lies_above_it(build, runs):
    settings = {"commands": ["mv a.txt b.txt; rm -r old"]}
    await build({"requirements.txt": "", "a.txt": "1", "old/x": ""}, settings=settings)
    image = await build({"a.txt": "2"}, settings=settings)
    assert image.added[-1] == {"app/b.txt": "2", "app/.wh.a.txt": "", "app/.wh.old": ""}
    assert "app/b.txt" not in image.added[-2]
    assert (await build(settings={"commands": ["rm -r old; echo file >old"]})).added[-1] == {"app/old": "file\n"}
    assert (await build(settings={"commands": ["chmod 777 old"]})).added[-1] == {}, "the code would reset the mode"


async def test_without_a_record_of_opened_files_every_file_counts(build, runs):
    overflow = "import itertools\nfor name in itertools.islice(itertools.cycle('ab'), {}): open(name).close()"
    with open("/proc/sys/fs/inotify/max_queued_events") as limit:
        files = {
            "requirements.txt": "",
            "a": "",
            "b": "",
            "many.py": overflow.format(int(limit.read()) + 1),
            "late": "1",
        }
    settings = {"commands": ["python many.py; cp late out"]}
    await build(files, settings=settings)
    assert (await build({"late": "2"}, settings=settings)).added[-2] == {"app/out": "2"}


async def test_a_failed_command_fails_the_build_each_time(build, runs):
    for _ in range(2):
        with pytest.raises(BuildError, match=r"^`echo no such target; exit 3` exited with 3: no such target$"):
            await build(
                {"requirements.txt": ""}, settings={"commands": ["true", "echo no such target; exit 3", "true"]}
            )
    assert len(runs) == 2


async def test_a_failure_of_apt_fails_the_build(build, tmp_path, monkeypatch):
    (tmp_path / "debian.tar").write_bytes(
        docker_archive(python_base(architecture="amd64", programs=["usr/bin/apt-get"]))
    )
    monkeypatch.setattr(Containers, "run", mock.AsyncMock(return_value=Outcome(0, 100, [], [], "E: not found", None)))
    with pytest.raises(BuildError, match="installing typo failed with status 100: E: not found"):
        await build({"requirements.txt": ""}, base=tmp_path / "debian.tar", settings={"debian_packages": ["typo"]})


async def test_collectstatic_runs_again_for_static_files_and_settings_but_not_for_models(build, runs):
    assert (await build(DJANGO)).added[-2] == {"app/collected/site.css": "a {}"}
    await build({"models.py": "edited = 1", "views.py": ""})
    assert runs == ["running collectstatic"]
    assert (await build({"static/site.css": "b {}"})).added[-2] == {"app/collected/site.css": "b {}"}
    assert (await build({"django_settings.py": "STATIC_ROOT = 'public'"})).added[-2] == {"app/public/site.css": "b {}"}


async def test_collectstatic_sees_what_the_commands_have_made(build, runs):
    for text in ("one", "two"):
        image = await build(DJANGO | {"source": text}, settings={"commands": ["cp source static/made.css"]})
        assert image.added[-2]["app/collected/made.css"] == text


async def test_a_failure_of_collectstatic_is_a_warning_until_its_cause_is_fixed(build, runs, reported):
    for _ in range(2):
        await build(DJANGO | {"models.py": "raise KeyError('HOST')"})
        assert (
            "static files are not collected: `python manage.py collectstatic --noinput` exited with 1: KeyError: 'HOST'"
            in reported.pop()
        )
    assert len(runs) == 1
    await build({"models.py": "import missing"})
    assert "No module named 'missing'" in reported.pop()
    assert "app/collected/site.css" in (await build({"missing.py": ""})).added[-2]


@pytest.mark.parametrize(
    ("files", "settings", "titles"),
    [
        ({}, {"collectstatic": False}, []),
        ({}, {"commands": ["echo collectstatic"]}, ["running the commands"]),
        ({"manage.py": "import flask"}, {}, []),
    ],
)
async def test_collectstatic_is_left_out(build, runs, files, settings, titles):
    await build(DJANGO | files, settings=settings)
    assert runs == titles


async def test_a_django_project_still_builds_without_any_container(build, reported):
    assert "app/manage.py" in (await build(DJANGO)).code
    assert "static files are not collected: running collectstatic needs a container" in reported[-1]
