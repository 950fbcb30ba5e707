"""Notes on a running pod whose DNS or egress is blocked."""

import pytest

from tests.support.misconfigured_applications import policy
from tests.unit.plugins.addons.diagnosis.conftest import FixedCluster
from windlass_diagnosis.checks import egress


def namespace(name, **annotations):
    return {"kind": "Namespace", "metadata": {"name": name, "namespace": "", "annotations": annotations}}


LIMIT = {"windlass.dev/allowed-egress": "none"}
DNS = {"ports": [{"port": 53, "protocol": "UDP"}]}


@pytest.mark.parametrize(
    ("objects", "causes"),
    [
        ([namespace("kube-system")], []),
        ([policy("deny", "web", "egress")], ["NetworkPolicy deny blocks its DNS queries."]),
        ([policy("deny", "web", "egress"), policy("dns", "web", "egress", DNS)], []),
        ([policy("deny", "web", "ingress")], []),
        (
            [namespace("kube-system", **LIMIT)],
            ["Egress is blocked, as in a drill: pods reach nothing outside the cluster."],
        ),
    ],
)
async def test_a_pod_that_logs_nothing_gets_a_note(monkeypatch, objects, causes):
    monkeypatch.setattr(FixedCluster, "may_glance", True)
    metadata = {"name": "web", "namespace": "shop", "labels": {"app": "web"}}
    pod = {"metadata": metadata, "spec": {}, "status": {"phase": "Running"}}
    found = [problem async for problem in egress.examine_pod(pod, FixedCluster(objects, "", ()))]
    assert [(problem.cause, problem.severity) for problem in found] == [(cause, "note") for cause in causes]


@pytest.mark.parametrize(
    ("may_glance", "phase", "labels"),
    [(False, "Running", {}), (True, "Succeeded", {}), (True, "Running", {egress.COMPOSE_PROJECT_LABEL: "shop"})],
)
async def test_other_pods_get_no_note(monkeypatch, may_glance, phase, labels):
    monkeypatch.setattr(FixedCluster, "may_glance", may_glance)
    metadata = {"name": "web", "namespace": "shop", "labels": {"app": "web", **labels}}
    pod = {"metadata": metadata, "spec": {}, "status": {"phase": phase}}
    cluster = FixedCluster([policy("deny", "web", "egress")], "", ())
    assert [problem async for problem in egress.examine_pod(pod, cluster)] == []


@pytest.mark.parametrize(("name", "count"), [("kube-system", 1), ("shop", 0)])
def test_only_kube_system_limits_the_cluster(name, count):
    assert len(list(egress.examine_namespace(namespace(name, **LIMIT), None))) == count
