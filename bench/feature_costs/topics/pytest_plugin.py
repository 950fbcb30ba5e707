"""A whole run of pytest, in which each test starts a cluster and waits for a Deployment. Other plugins are off."""

import os
import sys
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from feature_costs.clusters import command_cpu_ms
from feature_costs.row import Row

TESTS = """
import pytest

LABELS = dict(app="web")
TEMPLATE = dict(metadata=dict(labels=LABELS), spec=dict(containers=[dict(name="main", image="web:1")]))

@pytest.mark.parametrize("number", range({size}))
def test_it_becomes_ready(windlass_cluster, number):
    spec = dict(replicas=2, selector=dict(matchLabels=LABELS), template=TEMPLATE)
    windlass_cluster.apply(dict(apiVersion="apps/v1", kind="Deployment", metadata=dict(name="web"), spec=spec))
    windlass_cluster.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 2)
"""


@contextmanager
def _tests(size):
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as directory:
        Path(directory, "test_web.py").write_text(TESTS.format(size=size))
        environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        yield [
            partial(command_cpu_ms, sys.executable, "-m", "pytest", "-p", "windlass", cwd=directory, env=environment)
        ]


def rows():
    yield Row("pytest with the test kit", 1, "tests", "ms CPU", "", _tests)
