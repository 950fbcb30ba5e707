"""docs/operate/machine_loss.md, with the real Patroni, Garage, nginx, BIND and an ACME server.

The rig forms the cluster, because its machines have no sshd and no systemd. The images are pushed instead of built.
"""

import io
import os
import shutil
import subprocess
import tarfile
import time

import pytest
import tomli_w
from uv import find_uv_bin

from tests.support.bind import KEY_SECRET, run_bind
from tests.support.garage import garage_archive
from tests.support.manual import opening, steps_of, text_of
from tests.support.needs import unavailable
from tests.support.pebble import run_pebble
from tests.support.repository import ROOT
from tests.support.saved_images import Saved, docker_archive
from tests.support.simulator.clients import expect, retry
from tests.support.simulator.databases import VARIABLE, image_archive, image_layers
from tests.support.simulator.files.servers import PROGRAMS
from tests.support.simulator.rig import simulated_rig
from tests.support.simulator.world import at_once
from tests.support.sites import PUBLIC

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.zookeeper, pytest.mark.nginx]
PAGE = "operate/machine_loss.md"
CLIENT = f"{PUBLIC}.2"
APP = "windlass.internal/webapp/app:1"


def application_archive(folder, outside):
    """Return the application on the database's image, which has Debian's Python."""
    install = ("pip", "install", "-q", "--python-version=3.13", f"--target={folder}/app", "-r", "app/requirements.txt")
    subprocess.run([*outside, find_uv_bin(), *install], cwd=folder, check=True)
    (folder / "python").write_text('#!/bin/sh\nexec python3 "$@"\n')
    (folder / "uvicorn").write_text('#!/bin/sh\nexec python3 -m uvicorn "$@"\n')
    top = io.BytesIO()
    with tarfile.open(fileobj=top, mode="w") as tar:
        tar.add(folder / "app", "app")
        for name in ("python", "uvicorn"):
            (folder / name).chmod(0o755)
            tar.add(folder / name, f"usr/local/bin/{name}")
    config = {"WorkingDir": "/app", "Env": ["PATH=/usr/local/bin:/usr/bin"]}
    return docker_archive(Saved([*image_layers(), top.getvalue()], config=config))


def push_images(rig, folder):
    (folder / "garage.tar").write_bytes(garage_archive())
    rig.operator.windlass("create", "namespace", "webapp")
    rig.operator.windlass("images", "push", image_archive(), "windlass-postgres:17", "-n", "webapp")
    rig.operator.windlass("images", "push", folder / "app.tar", "app:1", "-n", "webapp")
    rig.operator.windlass("images", "push", folder / "garage.tar", "garage:1", "-n", "kube-system")
    compose = folder / "replicated.yaml"
    compose.write_text(compose.read_text().replace("build: app", f"image: {APP}"))


def wait_for_addresses(bind, machines):
    def check():
        found = {line.split()[2] for line in bind.records("example.com") if line.startswith("app A ")}
        expect(found == {machine.host.address for machine in machines}, f"the name has {found}")

    retry(check)


def follow_page(rig, bind, folder):
    at_once(rig.machines, lambda machine: machine.windlass("up", "--ingress"))
    push_images(rig, folder)
    addresses = ",".join(machine.host.address for machine in (rig.machines[1], *rig.machines[::2]))
    options = f"-o image=windlass.internal/kube-system/garage:1 -o directory={rig.operator.disk}/garage --timeout 8m"
    replacements = {
        steps_of(opening(PAGE))[0][0]: "true",
        "YOUR_TSIG_SECRET": KEY_SECRET,
        "ns1.example.com": bind.server,
        "  ttlSeconds: 60": f'  ttlSeconds: 60\n  nameservers: ["{bind.server}"]\n  resolvers: ["{bind.server}"]',
        "add uploads cluster://": f"add uploads cluster:// {options}",
        "$ curl ": f"$ curl --noproxy '*' --cacert ../ca.pem --resolve app.example.com:443:{addresses} ",
    }
    rig.shell(folder, replacements).follow_example("operate/machine_loss.md")
    wait_for_addresses(bind, rig.machines)

    lost = rig.machines[1]
    lost.power_off()
    began = time.monotonic()
    shutil.rmtree(folder / ".bin")
    rig.shell(folder, replacements).follow(PAGE, "Rehearse a failure")
    print(f"the application responded after {time.monotonic() - began:.0f} s")
    wait_for_addresses(bind, rig.machines[::2])
    print(f"the address was withdrawn after {time.monotonic() - began:.0f} s")
    assert "only two of their three copies" in rig.operator.windlass("why", "-A", check=False)
    lost.power_on()
    lost.windlass("up")
    wait_for_addresses(bind, rig.machines)


def test_the_page_has_ten_commands():
    assert sum(len(command.splitlines()) for command, _ in steps_of(text_of(PAGE))) <= 10


def test_the_application_survives_and_the_lost_address_is_withdrawn(tmp_path, outside, monkeypatch):
    if not image_archive():
        unavailable(f"needs {VARIABLE}")
    monkeypatch.setenv("PATH", f"{os.environ['PATH']}:{PROGRAMS}")
    folder = shutil.copytree(ROOT / "examples/webapp", tmp_path / "webapp")
    (folder / "app.tar").write_bytes(application_archive(folder, outside))
    with (
        simulated_rig(tmp_path) as rig,
        run_bind(tmp_path / "bind", {"example.com": ""}, address=CLIENT) as bind,
        run_pebble(tmp_path / "pebble", 80, name_server=bind.server, listen_address=CLIENT) as authority,
    ):
        with rig.world.config.open("a") as file:
            file.write(tomli_w.dumps({"plugins": {"config": {"windlass-network-acme": authority.config}}}))
        (tmp_path / "ca.pem").write_text(authority.root())
        rig.start(["postgres", "garage", "dns"], from_wheels=False)
        try:
            follow_page(rig, bind, folder)
        except BaseException:
            rig.print_state()
            raise
