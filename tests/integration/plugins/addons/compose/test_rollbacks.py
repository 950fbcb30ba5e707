"""The releases of a project with a migration: what becomes one, `failure_action`, and `windlass rollback`."""

import pytest

from tests.integration.plugins.addons.compose.test_commands import (  # noqa: F401
    QUICK,
    cluster,
    compose,
    error_of,
    listed,
    project,
)
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.waiting import wait_until

EXITS = "annotations: {hollow.windlass.dev/run-seconds: '0', hollow.windlass.dev/exit-code: '${CODE:-0}'}"
APP = "image: 'app:${TAG}', environment: {V: '${TAG}'}"
MIGRATED = "depends_on: {migrate: {condition: service_completed_successfully}}"
SHOP = f"""\
services:
  migrate: {{{APP}, {EXITS}}}
  seed: {{{APP}, {EXITS}, restart: 'no'}}
  worker: {{{APP}, {MIGRATED}, {QUICK}}}
"""
UNSCHEDULABLE = "update_config: {failure_action: rollback}, placement: {constraints: [node.labels.disk == absent]}"


@pytest.fixture
def up(project, monkeypatch):  # noqa: F811
    monkeypatch.setattr("windlass.client.rollout.waiting.POLL_SECONDS", 0.05)
    monkeypatch.setattr("windlass.client.rollout.tracking.SETTLE_SECONDS", 0)
    monkeypatch.setattr("windlass.client.rollout.tracking.CAUTIOUS_SETTLE_SECONDS", 0)
    write("compose.yaml", SHOP)

    def release(tag, line="up -d --wait"):
        monkeypatch.setenv("TAG", str(tag))
        compose(line)
        wait_until(lambda: listed().get("seed") == "exited")

    return release


def phases(cluster, project):  # noqa: F811
    return [record["status"]["phase"] for record in cluster.list("releases", project)]


def test_a_rollback_passes_the_gates_and_repeats_no_task(up, cluster, project):  # noqa: F811
    for tag in (1, 2, 3):
        up(tag)
    result = invoke("rollback", "1", "--wait", "--timeout", "20s")
    assert result.exit_code == 0, result.output
    assert listed("Image") == {"migrate": "app:3", "seed": "app:3", "worker": "app:1"}
    (container,) = cluster.get("deployments", "worker", project)["spec"]["template"]["spec"]["containers"]
    assert cluster.get("secrets", container["envFrom"][0]["secretRef"]["name"], project)["data"] == {"V": "MQ=="}
    (job,) = cluster.list("jobs", project)
    (container,) = job["spec"]["template"]["spec"]["containers"]
    assert cluster.get("secrets", container["envFrom"][0]["secretRef"]["name"], project)["data"] == {"V": "Mw=="}
    up(2)
    assert set(listed("Image").values()) == {"app:2"}


def test_starting_the_same_services_again_is_no_release(up, cluster, project):  # noqa: F811
    up(1)
    up(1)
    compose("stop -t 0")
    up(1, "up -d worker")
    assert len(phases(cluster, project)) == 1
    assert [record for record in cluster.list("releases", "kube-system") if project in str(record["spec"])] == []
    up(2, "up -d --no-deps worker")
    compose("down -t 0 worker")
    assert len(phases(cluster, project)) == 2
    compose("down -t 0")
    assert phases(cluster, project) == []


def test_failure_action_undoes_the_services_that_have_passed_their_gates(up, cluster, project, monkeypatch):  # noqa: F811
    up(1)
    write("compose.yaml", f"{SHOP}  web: {{{APP}, deploy: {{{UNSCHEDULABLE}}}}}\n")
    monkeypatch.setenv("TAG", "2")
    assert "the release was undone" in error_of("up -d --wait-timeout 4")
    assert phases(cluster, project)[-1] == "Undone"
    wait_until(lambda: listed("Image") == {"migrate": "app:2", "seed": "app:2", "worker": "app:1"})


@pytest.mark.release
def test_a_failed_migration_is_in_the_history_without_wait(up, cluster, project, monkeypatch):  # noqa: F811
    up(1)
    monkeypatch.setenv("CODE", "1")
    error_of("up -d worker")
    wait_until(lambda: phases(cluster, project)[-1] == "Failed")


def test_an_error_cites_no_line_of_the_generated_manifests(up, cluster, project):  # noqa: F811
    up(1)
    limits = {"hard": {"count/deployments.apps": "0"}}
    cluster.apply(
        {
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": {"name": "none", "namespace": project},
            "spec": limits,
        }
    )
    write("compose.yaml", f"{SHOP}  web: {{{APP}}}\n")
    assert "\n  deployment.apps/web: " in error_of("up -d web")
