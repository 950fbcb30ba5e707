"""A built image is known by the name that Compose gives it, also where the runtime is not Docker."""

from unittest import mock

import pytest

from tests.integration.plugins.addons.compose.test_commands import compose, project  # noqa: F401
from tests.integration.plugins.cli.test_apply_command import cluster  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.python_images import python_base
from tests.support.saved_images import docker_archive
from windlass_compose.image_names import canonical
from windlass_compose.naming.catalog import Catalog, Stored, tag_for

WEB = "web: {scale: 0, image: 'app:${TAG:-1}', build: {context: ., x-windlass: {base: ../base.tar}}}"
WORKER = "worker: {scale: 0, image: 'docker.io/library/app:1'}"


@pytest.fixture
def image_of(cluster, project, tmp_path, monkeypatch):  # noqa: F811
    """Write a project with one build, and return a function that reads a deployed image."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("SUDO_UID", raising=False)
    (tmp_path / "base.tar").write_bytes(docker_archive(python_base()))
    write("requirements.txt", "")
    write("compose.yaml", f"services: {{{WEB}}}")

    def image_of(service, namespace=project):
        return cluster.get("deployments", service, namespace)["spec"]["template"]["spec"]["containers"][0]["image"]

    return image_of


def test_names_get_dockers_defaults():
    spellings = ("busybox", "library/busybox:latest", "docker.io/busybox", "index.docker.io/library/busybox")
    assert set(map(canonical, spellings)) == {"docker.io/library/busybox:latest"}
    assert canonical("me/app:1") == "docker.io/me/app:1"
    assert canonical("localhost:5000/app") == "localhost:5000/app:latest"
    assert tag_for("one/app") != tag_for("two/app")


def test_each_name_has_its_own_build(image_of, monkeypatch):
    compose("up -d")
    first = image_of("web")
    write("app.py", "changed")
    monkeypatch.setenv("TAG", "2")
    compose("up -d")
    assert image_of("web") != first
    monkeypatch.setenv("TAG", "1")
    compose("up -d")
    assert image_of("web") == first


def test_a_build_without_a_name_is_kept(image_of, project):  # noqa: F811
    built = invoke("compose", "build").stderr.partition("pushed ")[2].partition(",")[0]
    assert invoke("images", "delete", "-n", project, f"web:{tag_for('app:1')}").exit_code == 0
    write("app.py", "changed")
    compose("up -d")
    assert image_of("web") == built


def test_a_service_gets_the_build_of_another(image_of, project):  # noqa: F811
    write("compose.yaml", f"services: {{{WEB}, {WORKER}}}")
    pulled = invoke("compose", "pull")
    assert (pulled.exit_code, pulled.stderr) == (0, "")
    compose("up -d worker")
    assert image_of("worker").startswith(f"windlass.internal/{project}/web@")


def test_a_project_gets_the_builds_of_its_user(image_of):
    write("../borrower/compose.yaml", f"services: {{{WORKER}}}")
    for text in ("first", "second"):
        write("app.py", text)
        digest = invoke("compose", "build").stderr.partition("@")[2].partition(",")[0]
        compose("-f ../borrower/compose.yaml up -d")
        repository, _, deployed = image_of("worker", "borrower").partition("@")
        assert repository.startswith("windlass.internal/borrower/")
        assert deployed == digest
    compose("-f ../borrower/compose.yaml pull")
    compose("-f ../borrower/compose.yaml up -d")
    assert image_of("worker", "borrower") == "docker.io/library/app:1"


def test_a_strangers_build_is_not_used(image_of, project, tmp_path):  # noqa: F811
    compose("build")
    write("../bystander/compose.yaml", f"services: {{{WORKER}}}")
    (origin,) = tmp_path.glob("cache/windlass/compose-images/*")
    for change in (lambda: origin.write_text(f"{project} of-another-cluster"), origin.unlink):
        change()
        compose("-f ../bystander/compose.yaml up -d")
        assert image_of("worker", "bystander") == "docker.io/library/app:1"


@pytest.mark.parametrize(
    ("digest", "year", "chosen"), [("b", "2021", "other"), ("b", "2019", "own"), ("a", "2021", "own")]
)
async def test_another_projects_build_wins_only_if_it_is_newer(monkeypatch, digest, year, chosen):
    other = Stored("other", "web", digest, pushed_at=year)
    monkeypatch.setattr(Catalog, "_built_elsewhere", mock.AsyncMock(return_value=other))
    catalog = Catalog(None, "own", [Stored("own", "web", "a", tag_for("app"), pushed_at="2020")])
    assert (await catalog.find("app")).namespace == chosen
