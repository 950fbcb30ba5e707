"""What keeps a gate closed, in states that a simulated cluster does not reach."""

import json
from datetime import UTC, datetime

import pytest

from tests.support.compose import translated
from windlass.clock import wall_age
from windlass_compose.markers import DEPENDS_ON, GATE_FAILED, GATE_OPENED, GATE_WAITING
from windlass_compose.rollouts.dependencies import Observed
from windlass_compose.rollouts.plan import plan_gates
from windlass_compose.rollouts.pods import service_of

CREATED = "2026-01-01T00:00:00Z"
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


def workloads_of(**services):
    manifests = translated({"services": services}).manifests[-len(services) :]
    for manifest in manifests:
        manifest["metadata"].update(uid=manifest["metadata"]["name"], creationTimestamp=CREATED)
    return manifests


def pod_of(workload, status):
    template = workload["spec"]["template"]
    metadata = template["metadata"] | {"name": "old", "creationTimestamp": CREATED}
    return {"metadata": metadata, "spec": template["spec"] | {"nodeName": "one"}, "status": status}


def plan_for(workloads, pod, pulling=None, rejected=()):
    by_name = {(workload["kind"], workload["metadata"]["name"]): workload for workload in workloads}
    observed = Observed(by_name, {service_of(pod): [pod]}, wall_age(datetime(2026, 1, 1, tzinfo=UTC)))
    return plan_gates(observed, pulling or {}, rejected)


def decision(plan):
    """Return the annotation that the only gated workload gets."""
    ((_, annotations),) = plan.annotate
    (key,) = (key for key, value in annotations.items() if value)
    return key


def waiting(reason):
    return {"containerStatuses": [{"name": "db", "state": {"waiting": {"reason": reason}}}]}


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, GATE_WAITING),
        (waiting("ContainerCreating"), GATE_WAITING),
        (waiting("ImagePullBackOff"), GATE_FAILED),
        (waiting("CreateContainerError"), GATE_OPENED),
        ({"phase": "Failed"}, GATE_OPENED),
    ],
)
def test_a_writer_waits_until_its_node_has_the_new_image(status, expected):
    old, new = (workloads_of(db={"image": image, "volumes": ["/data"]}) for image in ("db:1", "db:2"))
    pod = pod_of(old[0], READY)
    (pull,) = plan_for(new, pod).create
    name = pull["metadata"]["name"]
    assert (pull["spec"]["nodeName"], pull["spec"]["containers"][0]["image"]) == ("one", "db:2")
    assert decision(plan_for(new, pod, {name: pull | {"status": status}})) == expected
    assert decision(plan_for(new, pod, rejected=[name])) == GATE_OPENED


def test_a_healthy_pod_of_the_previous_revision_does_not_count():
    web = {"image": "web:1", "depends_on": {"db": {"condition": "service_healthy"}}}
    old, new = (workloads_of(db={"image": image}, web=web) for image in ("db:1", "db:2"))
    assert decision(plan_for(new, pod_of(old[0], READY))) == GATE_WAITING
    assert decision(plan_for(new, pod_of(new[0], READY))) == GATE_OPENED
    assert decision(plan_for(new, pod_of(new[0], waiting("ErrImagePull")))) == GATE_FAILED


def test_a_task_waits_for_the_pod_of_its_previous_run():
    old, new = (
        workloads_of(task={"image": image, "deploy": {"mode": "replicated-job"}}) for image in ("task:1", "task:2")
    )
    new[0]["metadata"]["creationTimestamp"] = "2026-01-01T00:00:01Z"
    pod = pod_of(old[0], READY)
    pod["metadata"]["ownerReferences"] = [{"kind": "Job", "uid": old[0]["metadata"]["uid"], "controller": True}]
    plan = plan_for([*old, *new], pod)
    assert (plan.delete, decision(plan)) == (old, GATE_WAITING)


DEPENDENCY = dict.fromkeys(("service", "kind", "name", "revision", "required"), "a") | {"condition": "service_started"}


@pytest.mark.parametrize("text", ["{", "1", "[1]", "[{}]", json.dumps([DEPENDENCY] * 2)])
def test_an_invalid_annotation_is_reported(text):
    workloads = workloads_of(db={"image": "db:1", "volumes": ["/data"]})
    workloads[0]["metadata"]["annotations"][DEPENDS_ON] = text
    assert decision(plan_for(workloads, pod_of(workloads[0], READY))) == GATE_FAILED
