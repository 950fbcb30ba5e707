"""Windlass's manager writes what kube-controller-manager and kube-scheduler write.

Both run the steps of `scenarios.yaml` against a Windlass API server with two hollow nodes, so only they differ.
"""

import re
import time
from itertools import zip_longest
from pathlib import Path

import pytest
import yaml

from tests.reference.controllers.snapshot import snapshot
from tests.reference.test_controller_manager import cluster  # noqa: F401 - the fixture with Kubernetes' programs
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.kinds import builtin_scheme

SCENARIOS = yaml.safe_load(Path(__file__).with_name("scenarios.yaml").read_text())
del SCENARIOS[".shared"]
QUIET_SECONDS = 4
"""A step is over when nothing has changed for this long. Kubernetes' Job controller batches for a second."""
ROUNDS = 30
RESOURCES = {kind.plural: kind.resource for kind in builtin_scheme() if kind.version == "v1"}
INCIDENTAL = re.compile(r"^EndpointSlice/\S+ metadata\.(generation|generateName)$")
"""The number of writes depends on timing, and Kubernetes drops the `generateName` of a mirrored slice in an update."""
TRIGGER_TIME = "Endpoints/web metadata.annotations.endpoints.kubernetes.io/last-change-trigger-time"


def may_lose_trigger_time(actions):
    """Return whether a step creates several pods at once.

    Kubernetes' Endpoints controller marks a pod's change as seen before it writes. If its cache still lacks the write
    for the previous pod, it retries, finds no new change, and removes the annotation.
    """
    pods = [action for action in actions if isinstance(action, dict) and action["kind"] == "Pod"]
    return len(pods) > 1


def endpoints_of(values):
    return {key: value for key, value in values.items() if key.startswith("Endpoints/")}


def act(target, namespace, action):
    if isinstance(action, dict):
        target.apply({**action, "metadata": {**action["metadata"], "namespace": namespace}})
        return
    (plural, _, subresource), name, patch = action[0].partition("/"), *action[1:]
    media_type = f"application/{'json' if isinstance(patch, list) else 'merge'}-patch+json"
    options = {"subresource": subresource, "patch_type": media_type}
    target.run(lambda client: client.patch(RESOURCES[plural], name, patch, namespace, **options))


def settled(clusters):
    """Return the clusters' snapshots once they no longer change."""
    before = None
    for _ in range(ROUNDS):
        time.sleep(QUIET_SECONDS)
        if (now := [snapshot(one) for one in clusters]) == before:
            return now
        before = now
    raise TimeoutError("the objects keep changing")


def prepare(target):
    for node, zone in (("node1", "a"), ("node2", "b")):
        target.patch("nodes", node, {"metadata": {"labels": {"topology.kubernetes.io/zone": zone}}}, "")
    target.apply(*({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in SCENARIOS))
    for name in SCENARIOS:
        target.wait_for("serviceaccounts", "default", namespace=name)


@pytest.fixture(scope="module")
def results(cluster, tmp_path_factory):  # noqa: F811
    """The snapshots of Kubernetes and of Windlass after each step. The scenarios run side by side."""
    with InProcessCluster(tmp_path_factory.mktemp("windlass"), ClusterOptions(nodes=2)) as windlass:
        clusters, found = (cluster, windlass), []
        for target in clusters:
            prepare(target)
        for steps in zip_longest(*SCENARIOS.values(), fillvalue=()):
            for target in clusters:
                for namespace, step in zip(SCENARIOS, steps, strict=True):
                    for action in step:
                        act(target, namespace, action)
            found.append(settled(clusters))
    return found


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(results, name):
    differences = {}
    endpoints = {}
    may_be_lost = False
    for step, snapshots in enumerate(results[: len(SCENARIOS[name])], 1):
        expected, actual = (one[name] for one in snapshots)
        if endpoints_of(expected) != endpoints:  # otherwise the result of the last write remains
            endpoints = endpoints_of(expected)
            may_be_lost = may_lose_trigger_time(SCENARIOS[name][step - 1])
        if may_be_lost:
            expected.setdefault(TRIGGER_TIME, "TIME")
        common = {key.split()[0] for key in expected} & {key.split()[0] for key in actual}
        for key in sorted(expected | actual):
            if key.split()[0] not in common and not key.endswith(" kind"):
                continue  # one line is enough for a missing object
            values = actual.get(key, "absent"), expected.get(key, "absent")
            if values[0] != values[1] and not INCIDENTAL.search(key):
                differences.setdefault("{}: {!r}, not {!r}".format(key, *values), step)
    assert not differences, "\n".join(f"step {step}: {text}" for text, step in differences.items())
