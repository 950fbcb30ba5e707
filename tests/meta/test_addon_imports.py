"""The commands of the add-ons run and compose have budgets of modules, like those in `test_command_imports.py`.

A command that needs a cluster runs up to its first request, for which the port is closed.
"""

import os
import socket
import subprocess
import sys
from functools import cache

import pytest

from tests.meta.test_command_imports import KUBECONFIG, PROGRAM

pytestmark = pytest.mark.long

BUDGETS = {
    "run --help": 112,
    "run train.py": 270,
    "compose --help": 66,
    "compose config": 146,
    "compose ps": 158,
    "compose exec web true": 178,
    "compose logs": 196,
    "compose up --detach": 320,
    "compose down": 280,
}
"""The most modules of Windlass's own that a command line may import."""
COSTLY = {"aiohttp", "marshmallow", "pluggy", "prometheus_client", "structlog"}


@pytest.fixture(scope="module")
def imports_of(tmp_path_factory):
    directory = tmp_path_factory.mktemp("project")
    (directory / "compose.yaml").write_text("services: {web: {image: app}}")
    (directory / "train.py").touch()
    variables = {"KUBECONFIG": "kubeconfig", "WINDLASS_DATA_DIR": "data", "XDG_CACHE_HOME": str(directory / "cache")}

    @cache
    def run(line):
        command = [sys.executable, "-P", "-c", PROGRAM, *line.split()]
        options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True}
        done = subprocess.run(command, cwd=directory, env=os.environ | variables, check=False, **options)
        assert done.returncode == 0 or "connection refused" in done.stderr, done.stderr
        return set(done.stdout.strip().split("\nimported ")[1:])

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (directory / "kubeconfig").write_text(KUBECONFIG.format(server=f"https://127.0.0.1:{closed.getsockname()[1]}"))
        yield run


@pytest.mark.parametrize("line", BUDGETS)
def test_a_command_stays_within_its_budget(imports_of, line):
    own = sorted(name for name in imports_of(line) if name.startswith("windlass"))
    assert 0 < len(own) <= BUDGETS[line], own


@pytest.mark.parametrize("line", BUDGETS)
def test_a_command_imports_no_library_of_the_servers(imports_of, line):
    assert not imports_of(line) & COSTLY
