"""The examples with which guides open, where they need no real cluster."""

import os

import pytest

from tests.support.manual import Shell
from tests.support.repository import ROOT

pytestmark = pytest.mark.long

PYTEST_DURATION = r"(?<= in )[\d.]+s.*"
"""After a minute, pytest adds the time in another format."""


@pytest.fixture
def shell(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nasyncio_default_fixture_loop_scope = function\n")  # or it warns
    return Shell({**os.environ, "WINDLASS_DATA_DIR": str(tmp_path / "none")}, tmp_path, varying=(PYTEST_DURATION,))


def test_a_first_test(shell):
    shell.follow_example("extend/testing.md#test-your-operator-or-chart")


def test_a_webhook(shell):
    shell.follow_example("extend/testing.md#test-your-webhooks")


def test_a_plugin_in_the_test_cluster(shell):
    shell.follow_example("extend/developing.md")


def test_a_volume_driver(shell):
    shell.follow_example("extend/drivers.md#runtime-network-and-volume-drivers")


@pytest.mark.root
@pytest.mark.busybox
def test_a_runtime(shell):
    shell.follow_example("extend/runtimes.md")


def test_a_machine_provider(shell):
    extensions = str(ROOT / "tests/extensions")
    shell.environment["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), extensions]))
    shell.follow_example("extend/machine_providers.md")


def test_a_project_to_publish(shell):
    shell.follow_example("extend/publishing.md")


def test_comparing_policies(shell):
    shell.follow_example("extend/comparing_policies.md")


def test_the_dashboard_prints_a_login_link(windlass_cluster, shell):
    command = "windlass dashboard --port 8001"
    until_the_link = (
        'coproc { exec windlass dashboard --no-browser; }; trap "kill $!; wait" EXIT; head -n 5 <&${COPROC[0]}'
    )
    shell.environment["KUBECONFIG"] = str(windlass_cluster.kubeconfig)
    shell.replacements, shell.varying = {command: until_the_link}, (r"(?<=:)\d+", r"(?<=#login=)\S+")
    shell.follow_example("start/dashboard.md")
