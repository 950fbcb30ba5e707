"""examples/webapp, with its built image and PostgreSQL, goes through a drill and then loses all machines twice."""

import hashlib
import json
import shutil
import tarfile
import urllib.request
from contextlib import suppress

import pytest
import yaml

from tests.apps.guide import ROOT
from tests.apps.postgres import SECONDS, address_of, write_image
from tests.support.machines import simulated_machines
from tests.support.restic import PASSWORD, create_repository
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.restic]
PORT = 8000


def write_project(directory, image):
    """Adapt the example to machines that reach no registry. PostgreSQL's image is pushed to the cluster instead."""
    folder = shutil.copytree(ROOT / "examples/webapp", directory / "webapp")
    project = yaml.safe_load((folder / "compose.yaml").read_text())
    database, migrate, web = (project["services"][name] for name in ("database", "migrate", "web"))
    database |= {"image": "windlass.internal/webapp/postgres:17", "command": "start-postgres"}
    database["environment"]["PGDATA"] = "/var/lib/postgresql/data"
    for service in (migrate, web):
        service["build"] = {"context": "app", "x-windlass": {"base": str(image)}}
    del web["x-windlass"]
    web["ports"] = [f"{PORT}:{PORT}"]
    (folder / "compose.yaml").write_text(yaml.safe_dump(project))
    (folder / ".env").write_text("PASSWORD=secret\n")
    with tarfile.open(ROOT / "build/apps/root.tar") as root:
        for wheel in (member for member in root if member.name.endswith(".whl") and "wheels/" in member.name):
            (directory / wheel.name.rpartition("/")[2]).write_bytes(root.extractfile(wheel).read())
    return folder


def call(number, note=None):
    """Add a note on a machine, or list the notes."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def attempt():
        with suppress(OSError), opener.open(f"http://{address_of(number)[0]}:{PORT}/notes", note, 10) as response:
            return [json.load(response)]

    return wait_until(attempt, SECONDS)[0]


def notes_on(number):
    return [note["text"] for note in reversed(call(number))]


def content_of(repository):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in repository.rglob("*") if path.is_file()}


def test_the_application_survives_a_drill_and_two_disasters(tmp_path):
    image, repository = write_image(tmp_path), create_repository(tmp_path / "repository")
    project = write_project(tmp_path, image)
    (tmp_path / "password").write_text(PASSWORD)
    source = (repository, "--password-file", tmp_path / "password")
    with simulated_machines(tmp_path, "process") as machines:

        def windlass(number, *arguments):
            done = machines("run", number, *arguments)
            print(f"machine {number}: windlass", *arguments, f"\n{done.stderr}{done.stdout}")
            return done.stderr + done.stdout

        def restore(number, *options):
            node = ("--node-name", f"machine{number}", "--node-ip", address_of(number)[0])
            printed = windlass(number, "volumes", "restore-cluster", *source, *options, "--", *node)
            assert "deployment webapp/web: runs" in printed
            assert "does not run" not in printed

        def back_up(number):
            (claim,) = machines.cluster(number).get("pvc", "-n", "webapp")["items"]
            return machines.cluster(number).windlass(
                "volumes", "backup", claim["metadata"]["name"], "-nwebapp", check=False
            )

        machines.environment |= {"UV_OFFLINE": "1", "UV_FIND_LINKS": str(tmp_path)}
        machines("create")
        windlass(1, "up", "--runtime", "process", "--node-name", "machine1", "--node-ip", address_of(1)[0])
        windlass(1, "create", "namespace", "webapp")
        windlass(1, "images", "push", image, "postgres:17", "-n", "webapp")
        windlass(1, "apply", "-f", project, "--wait")
        call(1, b"first")
        windlass(1, "volumes", "repository", "add", "main", *source, "--keep", "last=1,manual=1")
        assert back_up(1).returncode == 0
        shutil.rmtree(project)
        image.unlink()

        before = content_of(repository)
        restore(2, "--drill")
        call(2, b"of the drill")
        assert notes_on(2) == ["first", "of the drill"]
        assert "is a drill" in back_up(2).stderr
        assert (content_of(repository), notes_on(1)) == (before, ["first"])

        for number in (1, 2):
            machines("kill", number)
        restore(3)
        assert notes_on(3) == ["first"]
        assert "windlass volumes take-over" in machines("run", 3, "status", check=False).stdout
        assert content_of(repository) == before
        machines.cluster(3).windlass("volumes", "take-over")
        call(3, b"second")
        assert back_up(3).returncode == 0

        machines("kill", 3)
        machines("start", 1)
        assert "a restored cluster has taken over" in back_up(1).stderr
        machines("kill", 1)
        machines("create", 4)
        restore(4, "--take-over")
        assert notes_on(4) == ["first", "second"]
        assert back_up(4).returncode == 0
