"""The record of a project's storage, and its copies, through `apply` and `delete`."""

from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, error_of, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from windlass.apis.resources import DEPLOYMENTS, NAMESPACES, SECRETS
from windlass_compose.commands import data_checks
from windlass_compose.facts import docker, machine, ports  # noqa: F401 - a later import keeps the fake `local_nodes`
from windlass_compose.translation.storage import copies

PROJECT = "services:\n  web: {image: app, restart: always, volumes: ['./data:/data']}\n"


@pytest.fixture
def on_node(monkeypatch):
    """Return the list of this machine's nodes."""
    nodes = [{"metadata": {"name": "server"}, "status": {}}]

    async def local_nodes(_client):
        return nodes

    for module in (machine, data_checks):
        monkeypatch.setattr(module, "local_nodes", local_nodes)
    return nodes


def volume_of(cluster, namespace):  # noqa: F811
    deployment = cluster.run(lambda client: client.get(DEPLOYMENTS, "web", namespace))
    return deployment["spec"]["template"]["spec"]["volumes"][0]


def test_the_record_lasts_until_the_data_is_deleted(cluster, on_node):  # noqa: F811
    write("real/compose.yaml", PROJECT)
    write("real/data/records", "precious")
    run("apply", "-f", "real")
    write("real/compose.yaml", "services:\n  web: {image: app, restart: always}\n")
    run("apply", "-f", "real", "--prune")
    run("delete", "-f", "real")
    on_node.clear()
    write("real/compose.yaml", PROJECT)
    run("apply", "-f", "real")
    assert volume_of(cluster, "real")["hostPath"]["path"] == str(Path.cwd() / "real/data")
    assert "configmap/real--storage deleted" in run("delete", "-f", "real", "--delete-data", "--no-wait")
    assert Path("real/data/records").read_text() == "precious"


@pytest.mark.usefixtures("on_node")
def test_a_moved_project_does_not_restart_on_an_empty_directory(cluster, monkeypatch):  # noqa: F811
    write("before/compose.yaml", f"name: moved\n{PROJECT}")
    write("before/data/records", "precious")
    run("apply", "-f", "before")
    monkeypatch.chdir(Path("before").rename("after"))
    assert "./data has moved from" in error_of("compose", "restart")


@pytest.mark.usefixtures("on_node")
def test_pod_security_leaves_only_a_claim(cluster):  # noqa: F811
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    cluster.run(lambda client: client.create(NAMESPACES, {"metadata": {"name": "guarded", "labels": labels}}))
    write("guarded/compose.yaml", PROJECT)
    run("apply", "-f", "guarded")
    assert "persistentVolumeClaim" in volume_of(cluster, "guarded")


def test_a_large_copy_is_uploaded_and_deleted_with_its_project(cluster, monkeypatch):  # noqa: F811
    monkeypatch.setattr(copies, "MAX_INLINE_BYTES", 1)
    write("large/compose.yaml", PROJECT)
    write("large/data/file", "text")
    assert "only `windlass apply -f FILE` uploads" in "".join(run("apply", "-f", "large", "--dry-run"))
    assert "large" not in names(cluster, "namespaces")
    for text in ("first", "second", "second"):
        write("large/data/file", text)
        run("apply", "-f", "large")
        secrets = cluster.run(lambda client: client.list(SECRETS, "large"))["items"]
        assert [bool(secret["data"]["part"]) for secret in secrets] == [True] * (1 if text == "first" else 2)
    assert invoke("diff", "-f", "large").exit_code == 0
    run("delete", "-f", "large")
    assert names(cluster, "secrets", "large") == set()
    assert "namespace/large deleted" in run("delete", "-f", "large", "--delete-data", "--no-wait")


def test_a_spare_copy_follows_edits_on_its_node_only(cluster, on_node, monkeypatch):  # noqa: F811
    def applied(text, note=""):
        write("spared/data/page", text)
        result = invoke("apply", "-f", "spared", "--prune")
        assert (result.exit_code, note in result.stderr) == (0, True), result.output
        (secret,) = cluster.run(lambda client: client.list(SECRETS, "spared"))["items"]
        return secret.get("data")

    write("spared/compose.yaml", PROJECT.replace(":/data", ":/data:ro"))
    first = applied("first", "switch to a spare copy")
    assert invoke("diff", "-f", "spared").exit_code == 0
    second = applied("second")
    assert first["part"] != second["part"]
    node = on_node.pop()
    assert applied("from a laptop") == second
    on_node.append(node)
    monkeypatch.setattr("windlass_compose.spare_copies.MAX_READ_BYTES", 1)
    assert not applied("too large", "note: keep ")
    assert len(names(cluster, "replicasets", "spared")) == 1
