"""An upgrade names the workloads whose next pod would be rejected for its RuntimeClass."""

from types import SimpleNamespace

import pytest

from windlass_cluster.rollouts.upgrade.defaults import runtime_handlers
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE, Survey

SPEC = {"runtimeClassName": "safe"}
TEMPLATE = {"template": {"spec": SPEC}}


def workload(spec, status=None, **metadata):
    return {"metadata": {"namespace": "shop", "name": "web", **metadata}, "spec": spec, "status": status}


def found(kind, obj, runtime="process", handlers=(), joined=False, **fields):
    status = {"nodeInfo": {"containerRuntimeVersion": f"{runtime}://1"}}
    status["runtimeHandlers"] = [{"name": name} for name in handlers]
    served = {
        "/api/v1/nodes": [{"metadata": {"name": "n1", "labels": {"zone": "a"}}, "status": status}],
        "/apis/node.k8s.io/v1/runtimeclasses": [{"metadata": {"name": "safe"}, "handler": "runsc", **fields}],
        runtime_handlers.WORKLOADS[kind]: [obj],
    }
    api = SimpleNamespace(get=lambda path: {"items": served.get(path)})
    return list(runtime_handlers.find(Survey(SimpleNamespace(joined=joined), None, api)))


@pytest.mark.parametrize(
    ("kind", "spec"),
    [("deployment", TEMPLATE), ("cronjob", {"jobTemplate": {"spec": TEMPLATE}}), ("pod", SPEC | {"nodeName": "n1"})],
)
def test_a_workload_is_named_with_its_node_and_handler(kind, spec):
    (message,) = found(kind, workload(spec))
    assert message.startswith(f"{kind} shop/web: the next pod would not start on node n1, because the handler runsc")


@pytest.mark.parametrize(
    "options",
    [
        {"runtime": "docker"},
        {"handlers": ["runsc"]},
        {"handler": "process"},
        {"scheduling": {"nodeSelector": {"zone": "b"}}},
        {"metadata": {"name": "safe", "annotations": {ACCEPTED: RELEASE}}},
    ],
)
def test_a_class_that_works_or_is_accepted_is_not_named(options):
    assert found("deployment", workload(TEMPLATE), **options) == []


@pytest.mark.parametrize(
    ("kind", "obj"),
    [
        ("pod", workload({})),
        ("pod", workload(SPEC, {"phase": "Succeeded"})),
        ("pod", workload(SPEC | {"nodeName": "n2"})),
        ("pod", workload(SPEC | {"nodeSelector": {"zone": "b"}})),
        ("pod", workload(SPEC, ownerReferences=[{"kind": "Job", "controller": True}])),
        ("job", workload(TEMPLATE, {"conditions": [{"type": "Complete", "status": "True"}]})),
        ("deployment", workload(TEMPLATE | {"replicas": 0})),
    ],
)
def test_what_starts_no_such_pod_is_not_named(kind, obj):
    assert found(kind, obj) == []


def test_a_job_whose_failure_is_not_true_is_named():
    assert found("job", workload(TEMPLATE, {"conditions": [{"type": "Failed", "status": "False"}]}))


def test_a_worker_leaves_the_check_to_the_control_planes():
    assert found("deployment", workload(TEMPLATE), joined=True) == []
