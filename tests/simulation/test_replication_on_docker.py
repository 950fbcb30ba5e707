"""`windlass-postgres` and `windlass-garage` build their images at the first use, and run on Docker.

The machines reach no registry. So the Dockerfiles' base images are placeholders, which already have the programs.
"""

import os
import shutil
from pathlib import Path

import pytest

from tests.support.garage import garage_layers
from tests.support.needs import unavailable
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.simulator.clients import NotYetError, retry
from tests.support.simulator.databases import VARIABLE, Database, image_archive, image_layers
from tests.support.simulator.files.servers import PROGRAMS
from tests.support.simulator.rig import simulated_rig

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.zookeeper, pytest.mark.docker]
PROJECT = """
name: site
x-windlass:
  postgres:
    shop: {instances: 3, size: 1Gi}
services:
  web:
    image: windlass.internal/default/windlass-postgres:17
    user: "999"
    command: sleep 1d
    stop_grace_period: 1s
    volumes: [uploads:/uploads]
    x-windlass: {database: shop}
volumes:
  uploads:
    x-windlass: {storage_class: uploads, shared: true}
"""


def base_images():
    idle = (entry(f"usr/local/bin/{name}", b"#!/bin/sh\n", mode=0o755) for name in ("groupadd", "useradd", "apt-get"))
    garage = entry("garage", Path(shutil.which("garage")).read_bytes(), mode=0o755)
    return docker_archive(
        Saved([*image_layers(), layer(*idle)], ["debian:trixie-slim"]),
        Saved([*garage_layers(), layer(entry("bin/.wh.garage"))], ["busybox:1.37"]),
        Saved([layer(garage)], ["dxflrs/garage:v2.2.0"]),
    )


def test_an_application_keeps_its_rows_and_files_when_the_primary_loses_power(tmp_path, monkeypatch):
    if not image_archive():
        unavailable(f"needs {VARIABLE}")
    monkeypatch.setenv("PATH", f"{os.environ['PATH']}:{PROGRAMS}")
    (tmp_path / "bases.tar").write_bytes(base_images())
    (tmp_path / "compose.yaml").write_text(PROJECT)
    with simulated_rig(tmp_path, runtime="docker") as rig:
        rig.start(["postgres", "garage"], from_wheels=False)
        try:
            deploy(rig, tmp_path)
            lose_primary(rig)
        except BaseException:
            rig.print_state()
            raise


def deploy(rig, folder):
    machine = rig.operator
    machine.run("docker", "load", "--input", folder / "bases.tar")
    machine.windlass("storage", "add", "uploads", "cluster://", f"--option=directory={machine.disk}/garage")
    machine.windlass("apply", "-f", folder / "compose.yaml", "-n", "default", "--wait", "--timeout=8m")
    machine.windlass("exec", "deployment/web", "--", "sh", "-ec", "echo kept >/uploads/file; psql -c 'SELECT 1'")


def lose_primary(rig):
    database = Database(rig, "shop")
    retry(database.check_complete)
    [node] = (one["node"] for one in database.status()["instances"] if one["state"] == "Primary")
    lost = rig.world.machines[node]
    rig.struck = [lost]
    with database.writing():
        lost.power_off()
    lost.power_on()
    lost.start_docker()
    lost.windlass("up")
    retry(database.check_complete)
    assert retry(read_file, rig.operator) == "kept\n"


def read_file(machine):
    try:
        return machine.windlass("exec", "deployment/web", "-c", "web", "--", "cat", "/uploads/file")
    except AssertionError as error:  # its pod may have been on the lost machine
        raise NotYetError(str(error)) from error
