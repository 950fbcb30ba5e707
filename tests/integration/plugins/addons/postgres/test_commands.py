"""`windlass postgres` against an API server. tests/simulation/test_postgres.py has the commands that need a database."""

import base64
import json
import os

import pytest

from tests.support.command_line import install_commands, run_windlass
from tests.support.postgres import BACKUP, NAMES, database
from windlass import WindlassError
from windlass.client.manifests import apply_manifests
from windlass_postgres import images, plugin, sessions
from windlass_postgres.repositories import namespace_secret

pytestmark = pytest.mark.windlass(plugins=[plugin], nodes=0)
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


@pytest.fixture
def postgres(windlass_cluster, tmp_path, monkeypatch):
    install_commands("postgres", tmp_path, monkeypatch, ["register_preparers", "register_compose_keys"])
    monkeypatch.setenv("KUBECONFIG", str(windlass_cluster.kubeconfig))
    return lambda line: run_windlass(f"postgres {line}")


@pytest.fixture
def builds(monkeypatch):
    builds = []

    async def push_dockerfile(_client, namespace, name, directory, **_options):
        builds.append((namespace, name, (directory / "Dockerfile").is_file()))

    monkeypatch.setattr(images, "push_dockerfile", push_dockerfile)
    return builds


def test_only_a_valid_database_costs_a_build(postgres, windlass_cluster, builds):
    assert "spec.size" in postgres("create shop --size 10").stderr
    assert not builds
    assert "is not ready yet" in postgres("create shop --timeout 0.1").stderr
    assert builds == [("default", "windlass-postgres:17", True)]
    assert windlass_cluster.get("postgreses", "shop")["spec"]["instances"] == 3


def test_data_is_deleted_only_after_a_yes_and_a_copy_of_a_claim_never(postgres, windlass_cluster):
    cluster = windlass_cluster
    metadata = {"name": "data-copy", "labels": NAMES.labels}
    cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": CLAIM})
    cluster.apply(database(instances=1))
    cluster.wait_for("persistentvolumeclaims", NAMES.claim(0))

    def kept():
        claims = cluster.list("persistentvolumeclaims")
        return sorted(one["metadata"]["name"] for one in claims if "deletionTimestamp" not in one["metadata"])

    assert postgres("delete shop --delete-data").exit_code == 1
    assert postgres("delete shop").exit_code == 0
    assert kept() == ["data-copy", NAMES.claim(0)]
    assert postgres("delete shop --delete-data --yes").exit_code == 0
    assert kept() == ["data-copy"]
    assert "not found" in postgres("delete shop --delete-data --yes").stderr


def test_a_database_that_is_created_again_keeps_its_spec_unless_its_data_was_deleted(postgres, windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(database(instances=1, image="postgres", backup=BACKUP, restore={"source": "old"}))
    cluster.wait_for("persistentvolumeclaims", NAMES.claim(0))
    postgres("delete shop")
    assert "with the data" in postgres("create shop --size 20Gi --timeout 0.1").stdout
    assert (
        cluster.get("postgreses", "shop")["spec"]
        == database(instances=1, image="postgres", backup=BACKUP, size="20Gi")["spec"]
    )

    cluster.patch("persistentvolumeclaims", NAMES.claim(0), {"metadata": {"finalizers": ["example.com/slow"]}})
    postgres("delete shop --delete-data --yes")
    assert "postgres/shop created\n" in postgres("create shop --image other --timeout 0.1").stdout
    assert cluster.get("postgreses", "shop")["spec"] == database(image="other")["spec"]


def test_set_changes_only_what_it_names(postgres, windlass_cluster):
    windlass_cluster.apply(database(image="postgres", parameters={"jit": "off", "work_mem": "1MB"}))
    assert "write jit=VALUE" in postgres("set shop jit").stderr
    assert "name a setting" in postgres("set shop").stderr
    postgres("set shop work_mem= TimeZone=UTC --instances 2 --timeout 0.1")
    expected = database(image="postgres", instances=2, parameters={"jit": "off", "timezone": "UTC"})
    assert windlass_cluster.get("postgreses", "shop")["spec"] == expected["spec"]


def test_a_restore_that_cannot_work_creates_nothing(postgres, windlass_cluster):
    for line, message in (
        ("restore shop past --to-time 2020-01-09T10:00", "add a time zone"),
        ("restore shop past --to-time 9999-01-09T10:00Z", "in the future"),
        ("restore shop past --to-time yesterday", "use a time such as"),
        ("restore shop shop", "another name"),
        ("restore shop past", "--repository"),
    ):
        assert message in postgres(line).stderr
    assert not windlass_cluster.list("postgreses")


def test_a_namespace_never_gets_the_repository_s_password():
    data = {"password": base64.b64encode(b"secret\n").decode(), "AWS_ACCESS_KEY_ID": "aWQ=", "ssh-key": "a2V5"}
    first, second = (namespace_secret(data, namespace) for namespace in ("a", "b"))
    assert set(first) == {"password", "AWS_ACCESS_KEY_ID"}
    assert len({first["password"], second["password"], data["password"]}) == 3


@pytest.mark.windlass(plugins=[plugin], nodes=1)
def test_programs_run_in_the_instance_that_has_the_lease(postgres, windlass_cluster, tmp_path, monkeypatch):
    cluster = windlass_cluster
    cluster.apply(database(instances=1, image="postgres"))
    cluster.wait_for("pods", NAMES.pod(0), lambda pod: pod["status"]["phase"] == "Running")
    assert "has no primary" in postgres("psql shop").stderr
    cluster.patch("endpoints", NAMES.scope, {"metadata": {"annotations": {"leader": NAMES.pod(0)}}})
    dump = tmp_path / "shop.dump"
    assert postgres(f"dump shop {dump}").exit_code == 0  # a simulated container accepts any command

    def run_in_container(_scope, pod, _container, command, *, stdin, **_options):
        received.append((pod["metadata"]["name"], command[-2], os.read(stdin, 100)))
        return 0

    received = []
    monkeypatch.setattr(sessions, "run_in_container", run_in_container)
    dump.write_bytes(b"SELECT 1")
    assert postgres(f"import shop {dump}").exit_code == 0
    assert received == [(NAMES.pod(0), "8", b"SELECT 1")]


def apply(directory, *objects, options=""):
    path = directory / "objects.yaml"
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    return run_windlass(f"apply -f {path} {options}")


@pytest.mark.usefixtures("postgres")
def test_apply_builds_the_image_for_a_valid_database_that_needs_it(windlass_cluster, builds, tmp_path):
    assert "spec.size" in apply(tmp_path, database(size="10")).stderr
    assert apply(tmp_path, database(), options="--dry-run").exit_code == 0
    assert apply(tmp_path, database(image="postgres")).output == "postgres.postgres.windlass.dev/shop created\n"
    assert not builds

    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "new"}}
    result = apply(tmp_path, namespace, database() | {"metadata": {"name": "shop", "namespace": "new"}})
    assert result.exit_code == 0, result.output
    assert "namespace/new created" in result.output
    assert builds == [("new", "windlass-postgres:17", True)]
    assert windlass_cluster.get("postgreses", "shop", "new")


@pytest.mark.usefixtures("postgres")
def test_a_failed_build_stops_the_apply(windlass_cluster, tmp_path, monkeypatch):
    async def push_dockerfile(*_arguments, **_options):
        raise WindlassError("Docker is not running")

    monkeypatch.setattr(images, "push_dockerfile", push_dockerfile)
    result = apply(tmp_path, database())
    assert (result.exit_code, windlass_cluster.list("postgreses")) == (1, [])
    assert "Docker is not running\nOr build" in result.stderr


COMPOSE = """
name: site
x-windlass: {postgres: {db: {instances: 1, image: postgres}, other: {}}}
services: {web: {image: app, restart: always, x-windlass: {database: db}}}
"""


@pytest.mark.windlass(plugins=[plugin], nodes=1)
@pytest.mark.usefixtures("postgres")
@pytest.mark.parametrize("command", ["apply -f {}", "compose -f {} create"])
def test_a_compose_file_gets_its_database_and_the_image(windlass_cluster, builds, tmp_path, command):
    path = tmp_path / "compose.yaml"
    path.write_text(COMPOSE)
    result = run_windlass(command.format(path))
    assert result.exit_code == 0, result.output
    assert set(builds) == {("site", "windlass-postgres:17", True)}
    assert windlass_cluster.get("postgreses", "db", "site")["spec"]["instances"] == 1


def test_the_api_server_knows_the_compose_keys(windlass_cluster):
    windlass_cluster.run(lambda client: apply_manifests(client, {"compose.yaml": COMPOSE.encode()}))
    assert windlass_cluster.get("postgreses", "db", "site")
