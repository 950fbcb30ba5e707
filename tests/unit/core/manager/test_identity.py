import subprocess
import sys

from windlass.manager.identity import take_over

HOLD = """
import pathlib, sys
from windlass.manager.identity import take_over
print(repr(take_over(pathlib.Path(sys.argv[1]), "a longer one")), flush=True)
sys.stdin.read()
"""


def test_only_a_dead_manager_has_a_successor(tmp_path):
    path = tmp_path / "identity"
    command = [sys.executable, "-c", HOLD, str(path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as first:
        assert first.stdout.readline() == "''\n"
        assert take_over(path, "second") == ""
        first.kill()
        first.wait()
        assert take_over(path, "third") == "a longer one"
    assert path.read_text() == "third"
