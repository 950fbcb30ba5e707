"""What the user is told about the files that a run does not get."""

import subprocess

from tests.support.python_images import write_files
from windlass_images.programs.unsent import describe_unsent
from windlass_images.public import Program
from windlass_run.options import Options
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


def test_what_git_ignores_is_named_unless_it_is_sent(home):
    files = dict.fromkeys(["logic.txt", "notes", "build/old.o", "res/earlier", "res/added"], "")
    write_files(home, {".gitignore": "log*\nbuild/\nres/\n", ".dockerignore": "notes\n", **files})
    subprocess.run(["sh", "-ec", "git init -q; git add -f logic.txt notes"], check=True, timeout=60)
    sent = {"res", "res/earlier"}
    assert tracked_but_unsent(home, sent, ()) == [home / "logic.txt"]
    assert ignored_and_unsent(home, sent, ()) == [home / "build", home / "res/added"]
