"""Which commands let a service keep the identity of its files."""

from tests.integration.plugins.addons.compose.test_commands import EXITS, WEB, compose, project  # noqa: F401
from tests.integration.plugins.cli.test_apply_command import cluster  # noqa: F401
from tests.integration.plugins.cli.test_pruning import write
from windlass_compose.kept_files.identity import files_id


def ids(cluster, project, kind):  # noqa: F811
    return {files_id(workload, workload["spec"]["template"]) for workload in cluster.list(kind, project)}


def test_a_server_gets_new_files_when_docker_would_recreate_it(project, cluster, monkeypatch):  # noqa: F811
    write("compose.yaml", WEB)
    compose("create")
    first = ids(cluster, project, "deployments")
    compose("up -d")
    assert ids(cluster, project, "deployments") == first
    monkeypatch.setenv("TAG", "2")
    compose("up -d")
    monkeypatch.setenv("TAG", "1")
    compose("up -d")
    second = ids(cluster, project, "deployments")
    compose("kill")
    compose("up -d --force-recreate")
    assert len(first | second | ids(cluster, project, "deployments")) == 3


def test_a_task_keeps_its_files_between_runs(project, cluster):  # noqa: F811
    succeeds = EXITS.replace("'7'", "'0'")
    write("compose.yaml", f"services:\n  task: {{image: 'app:1', deploy: {{mode: replicated-job}}, {succeeds}}}\n")
    compose("up -d --wait")
    first = ids(cluster, project, "jobs")
    for command in ("start --wait", "up -d --wait"):
        compose(command)
        assert ids(cluster, project, "jobs") == first
    compose("up -d --wait --force-recreate")
    assert ids(cluster, project, "jobs") - first
