"""What the user is told about the files that a run does not get."""

import subprocess

import pytest

from tests.support.python_images import write_files
from windlass import ConfigError
from windlass_images.programs.unsent import describe_unsent
from windlass_images.public import Program
from windlass_run.options import Options, Volume
from windlass_run.preparation import Preparation
from windlass_run.workdir.places import places_of
from windlass_run.workdir.tracked import ignored_and_unsent, tracked_but_unsent


def test_tracked_files_and_mentioned_directories_are_named_unless_they_are_outputs(home, tmp_path):
    write_files(home, {"t.py": "use('ck', 'out', 'logs')", "tasks": "", ".env": "", "out/a": ""})
    subprocess.run(["sh", "-ec", "git init -q; git add .; mkdir ck logs; touch ck/1"], check=True, timeout=60)
    program = Program.of_command(home, ["t.py"])
    options = Options(output="out")
    reports = []
    sent = Preparation(program, options, places_of(program, options), (), True, tmp_path, reports.append).note_code(
        ["t.py"]
    )
    assert reports[0] == "warning: in git, but not sent: tasks"
    assert describe_unsent(home, home, sent, program.command, program.script, ()).startswith("warning: not sent: ck\n")


@pytest.mark.parametrize(("has_git", "cause"), [(True, "`git ls-files` exited with 128: "), (False, "cannot run git")])
def test_a_failure_of_git_is_reported(home, tmp_path, monkeypatch, has_git, cause):
    write_files(home, {"t.py": "", ".git": "gitdir: moved"})
    if not has_git:
        monkeypatch.setenv("PATH", str(home))
    program = Program.of_command(home, ["t.py"])
    reports = []
    Preparation(program, Options(), places_of(program, Options()), (), True, tmp_path, reports.append).note_code([])
    assert reports[0].startswith(f"warning: cannot name the files that are not sent: {cause}")
    assert "--include" in reports[1]


async def test_an_existing_image_is_said_to_lack_the_directories_in_its_arguments(home, tmp_path):
    write_files(home, dict.fromkeys(["data/a", "out/a", "sent/a", "mounted/a", "ls/a"], ""))
    program = Program.of_command(home, ["ls", ".", "..", "--in=data/", "out", "sent", "mounted"], has_image=True)
    options = Options(image="i", output="out", include=["sent"], volumes=[Volume("c", "mounted", False)])
    reports = []
    await Preparation(program, options, places_of(program, options), (), True, tmp_path, reports.append).package(
        None, ""
    )
    assert reports == ["warning: not sent: data\nhint: if the run needs it, add --include data"]


def test_what_git_ignores_is_named_unless_it_is_sent(home):
    files = dict.fromkeys(["logic.txt", "notes", "build/old.o", "res/earlier", "res/added"], "")
    write_files(home, {".gitignore": "log*\nbuild/\nres/\n", ".dockerignore": "notes\n", **files})
    subprocess.run(["sh", "-ec", "git init -q; git add -f logic.txt notes"], check=True, timeout=60)
    sent = {"res", "res/earlier"}
    assert tracked_but_unsent(home, sent, ()) == [home / "logic.txt"]
    assert ignored_and_unsent(home, sent, ()) == [home / "build", home / "res/added"]


async def test_a_run_starts_without_an_earlier_result_only_if_it_may(home, tmp_path):
    write_files(home, {"out/checkpoint": "x" * 700_000, "out/step": "5"})
    program = Program.of_command(home, ["true"], has_image=True)
    options = Options(image="i", output="out")
    reports = []
    preparation = Preparation(program, options, places_of(program, options), (), False, tmp_path, reports.append)
    with pytest.raises(ConfigError, match=r"without out/checkpoint; stay attached.*--allow-missing-results"):
        await preparation.package(None, "")

    preparation.allows_missing_results = True
    await preparation.package(None, "")
    assert reports[0] == "warning: the run starts without these earlier results: out/checkpoint"
    assert list(preparation.seeds.sent) == [str(home / "out/step")]
