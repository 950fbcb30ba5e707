"""The guides for applications, on the cluster that getting_started.md starts: with Docker, and the default addresses."""

import os
import shutil
import sys
import zipfile
from importlib.metadata import distribution

import pytest

from tests.support.cluster import Cluster
from tests.support.executor_cluster import worker_base
from tests.support.manual import Shell, sections
from tests.support.registries import PASSWORD, USER, docker_registry, packed
from tests.support.saved_images import Saved
from windlass.testing.dockerd import PrivateDockerd, busybox_layer

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.docker, pytest.mark.busybox]
VARYING = (r"/\S+/(?=[\w.]+\.(?:py|txt)\b)", r"Python 3\.\d+ on \w+", r"(?:[\d.]+ of )?[\d.]+ ?[kM]B")
"""The reader's directory, Python and processor, and the sizes of images."""


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    with PrivateDockerd.temporary() as daemon:
        environment = {name: value for name, value in os.environ.items() if name != "KUBECONFIG"}
        environment |= {"HOME": str(home), "DOCKER_HOST": daemon.endpoint, "WINDLASS_DATA_DIR": str(home / "data")}
        machine = Cluster(home / "data", 6443, environment)
        try:
            replacements = {"$ windlass up": "$ windlass up --node-name node1", "/var/lib/windlass": f"{home}/data"}
            Shell(environment, home, replacements).follow_example("start/getting_started.md")
            yield machine
        finally:
            machine.down("--purge", "--force", "--grace", "0")


@pytest.fixture
def shell(machine, tmp_path):
    return Shell(dict(machine.environment), tmp_path, varying=VARYING)


@pytest.fixture(scope="module")
def python_image(machine):
    """Give Docker an image in place of Docker Hub's, under the names that a build and an Executor look for."""
    archive = worker_base(machine.data_dir.with_name("python.tar"), is_complete=True)
    image = machine.run("docker", "load", "--quiet", f"--input={archive}").stdout.split()[-1]
    for version in ("3.13", f"3.{sys.version_info.minor}"):
        machine.run("docker", "tag", image, f"python:{version}-slim")


def test_compose(shell):
    shell.varying += (r"(?<=setup-)\w+",)
    shell.follow_example("compose/projects.md")


def test_compose_storage(shell):
    shell.follow_example("compose/volumes.md")


def test_an_external_secret(shell):
    shell.follow("compose/volumes.md", "Secrets and configs")


def test_compose_networks(shell):
    shell.follow_example("compose/projects.md#networks-and-ports-in-compose-files")


def test_concepts(shell):
    shell.follow_example("start/concepts.md")


def test_images(shell):
    shell.follow_example("manifests/images.md")
    shell.follow("manifests/images.md", "Promoting an image")


def test_ci(shell):
    shell.replacements = {"users add preview": "users add preview --server https://127.0.0.1:6443"}
    shell.follow_example("manifests/ci.md")
    for heading in list(sections("manifests/ci.md"))[1:]:
        shell.follow("manifests/ci.md", heading)


def test_manifests(shell):
    shell.follow_example("manifests/submitting.md")


@pytest.mark.release
def test_releases(shell):
    shell.follow_example("manifests/releases.md")
    for heading in ("Change a setting", "Undo a release that fails", "Roll back", "Over REST"):
        shell.follow("manifests/releases.md", heading)
    shell.run("windlass delete -f shop.yaml --applyset shop")


def test_everyday_commands(shell):
    shell.follow_example("start/everyday_commands.md")


def test_tools(shell):
    shell.replacements = {"$ kubectl": f"$ {shutil.which('kubectl')}", "$ python": f"$ {sys.executable}"}
    shell.follow_example("manifests/submitting.md#helm-and-other-tools")


@pytest.mark.registry
def test_registries(shell, tmp_path):
    with docker_registry(tmp_path / "registry") as registry:
        image = Saved([busybox_layer()])
        registry.push("team/tools", "1", image.image_config, [packed(tar) for tar in image.layers])
        shell.replacements = {"registry.example.com": registry.host, "=deploy": f"={USER}"}
        shell.environment["PASSWORD"] = PASSWORD
        shell.follow_example("manifests/images.md#registries")


def test_builds(shell, python_image, tmp_path):
    """The dependency is packed from this environment, in place of a package index."""
    package = distribution("tomli-w")
    with zipfile.ZipFile(tmp_path / f"tomli_w-{package.version}-py3-none-any.whl", "w") as wheel:
        for file in package.files:
            if file.suffix != ".pyc":
                wheel.write(file.locate(), file)
    shell.environment |= {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path)}
    shell.follow_example("python/builds.md")


def test_run(shell, python_image):
    shell.follow_example("python/run.md")


def test_executor(shell, python_image):
    """A worker that is slow to start is reported, before or after the result."""
    shell.replacements = {"$ python": f"$ {sys.executable}", "[168, 1229, 9592]": "...\n[168, 1229, 9592]\n..."}
    shell.follow_example("python/run.md#run-functions-from-python")
