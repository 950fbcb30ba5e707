"""A pod compiles an image's libraries for a client that has another version of Python."""

import sys

from tests.support.python_images import write_files
from tests.support.runnable_python import runnable_base
from tests.support.small_wheels import write_wheel

OTHER_CLIENT = """
import runpy
from windlass_images.building.bytecode import compiling
compiling.has_same_bytecode = lambda interpreter: False
runpy.run_module("windlass.cli", run_name="__main__")
"""
PROGRAM = """
import sys
sys.addaudithook(lambda event, arguments: event == "compile" and print(arguments[1]))
import colorsys, heavy, own
"""


def test_a_run_compiles_only_its_own_modules(cluster, namespace, tmp_path):
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    cluster.apply("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": labels}})
    (tmp_path / "base.tar").write_bytes(runnable_base(uncompiled=["colorsys"]))
    write_wheel(tmp_path, "heavy", "1", plugin="ANSWER = 42")
    project = write_files(tmp_path / "project", {"requirements.txt": "heavy", "main.py": PROGRAM, "own.py": ""})
    variables = ("PIP_NO_INDEX=1", f"PIP_FIND_LINKS={tmp_path}", f"XDG_CACHE_HOME={tmp_path}/cache")
    client = ("env", f"--chdir={project}", *variables, sys.executable, "-c", OTHER_CLIENT)

    done = cluster.run(*client, "-n", namespace, "run", "--base=../base.tar", "main.py")
    assert done.stdout == "/app/own.py\n", done.stderr
    assert "compiling 2 of the libraries' modules" in done.stderr
    assert done.stderr.count(f"in the pod {namespace}/windlass-build-") == 1
