"""The page about laptops, with the container's real entry point. tests/vm/container-job.sh has the real image and Docker."""

import os
import sys
from pathlib import Path

import pytest

from tests.support.manual import Shell, steps_of, text_of

PAGE = "start/laptops.md"
CURL = "curl -fs --retry 60 --retry-delay 1 --retry-all-errors"

pytestmark = [pytest.mark.root, pytest.mark.busybox, pytest.mark.nginx]


@pytest.fixture
def laptop(tmp_path):
    engine = tmp_path / "engine"
    engine.mkdir()
    environment = {
        "PATH": f"{Path(__file__).parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "KUBECONFIG": str(tmp_path / "windlass.kubeconfig"),
        "ENGINE": str(engine),
        "PYTHON": sys.executable,
        "ADDRESS": "172.30.0.2",
    }
    shell = Shell(environment, tmp_path)
    yield shell
    shell.run("docker kill windlass")
    print((engine / "log").read_text())


def test_an_application_and_its_data_survive_the_container(laptop):
    laptop.follow_example("start/laptops.md")
    assert (laptop.folder / "windlass.kubeconfig").stat().st_mode & 0o077 == 0
    laptop.replacements = {'"8080:80"': '"127.0.0.1:8080:80"'}  # the port that Docker alone does not reach
    laptop.follow(PAGE, "Run an application")
    first_start = laptop.run(f"{CURL} http://127.0.0.1:8080/")

    assert laptop.run("docker stop windlass") == "0\n"
    assert "Windlass is down\n" in (laptop.folder / "engine/log").read_text()

    laptop.environment["ADDRESS"] = "172.30.0.3"
    [run] = [command for command, _ in steps_of(text_of(PAGE)) if command.startswith("docker run")]
    laptop.run(f"{run}\ndocker exec windlass host-kubeconfig")
    both_starts = laptop.run(f"{CURL} http://127.0.0.1:8080/")
    assert both_starts.startswith(first_start)
    assert both_starts.count("\n") == 2
    assert laptop.run("windlass get nodes -o name") == "node/windlass\n"
