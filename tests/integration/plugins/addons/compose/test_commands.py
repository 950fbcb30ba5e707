"""`windlass compose` against a cluster in this process, whose containers are simulated."""

import json

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, names  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from windlass_compose.commands import waiting

STOPS_FIRST = "restart: always, stop_grace_period: 1s, deploy: {update_config: {order: stop-first}}"
SHOP = f"""\
services:
  my_db: {{image: 'db:${{DB:-1}}', volumes: ['data:/data'], {STOPS_FIRST}}}
  web: {{image: 'app:${{TAG:-1}}', depends_on: [my_db], {STOPS_FIRST}}}
volumes: {{data: {{}}}}
"""


@pytest.fixture
def project(cluster, tmp_path, monkeypatch, request):  # noqa: F811
    """Enter the directory of a project that is named after the test, and return that name."""
    name = request.node.name.replace("_", "-")[5:35].strip("-")
    write(f"{name}/compose.yaml", SHOP)
    monkeypatch.chdir(tmp_path / name)
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.05)
    return name


def compose(line):
    result = invoke("compose", *line.split())
    assert result.exit_code == 0, (result.output, result.exception)
    return result.stdout


def listed(field="State"):
    return {row["Service"]: row[field] for row in map(json.loads, compose("ps -a --format json").splitlines())}


def test_down_keeps_the_volumes_without_v(project, cluster):  # noqa: F811
    assert compose("up -d") == ""
    assert listed() == {"my_db": "running", "web": "running"}
    assert project in compose("ls -q").split()
    compose("stop")
    assert listed() == {"my_db": "exited", "web": "exited"}
    compose("start web")
    assert listed() == {"my_db": "running", "web": "running"}
    compose("logs")
    compose("restart web")
    compose("down")
    assert listed() == {}
    assert names(cluster, "persistentvolumeclaims", project) == {"data"}
    compose("down -v")
    assert names(cluster, "persistentvolumeclaims", project) == set()
