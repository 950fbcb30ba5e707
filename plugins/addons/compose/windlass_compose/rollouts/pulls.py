"""Gets a Deployment's new images onto the nodes before its old pods stop. Pure.

A node pulls only for a pod. That pod's command does not exist, so it runs nothing and needs nothing from the image.
"""

import hashlib
from collections.abc import Iterator, Sequence

from windlass import Obj
from windlass.objects import annotations_of, is_terminal, new_controller_ref
from windlass_compose.markers import GATE, PULLS_FOR
from windlass_compose.rollouts.dependencies import Obstacle
from windlass_compose.rollouts.pods import PULL_ERRORS, RESTRICTED, is_live, state_of, statuses_of

NO_COMMAND = "/this-pod-only-pulls-the-image"
INHERITED = ("imagePullSecrets", "serviceAccountName", "tolerations")


def pulling_pods(deployment: Obj, pods: Sequence[Obj]) -> Iterator[Obj]:
    """Yield a pod for each node on which a running pod is about to be replaced by one with another image."""
    if (deployment["spec"].get("strategy") or {}).get("type") != "Recreate":
        return
    policies = _pull_policies(deployment["spec"]["template"])
    running = [pod for pod in pods if is_live(pod) and (pod.get("status") or {}).get("phase") == "Running"]
    nodes = {pod["spec"]["nodeName"] for pod in running if policies.keys() - _pull_policies(pod).keys()}
    for node in sorted(nodes):
        yield _pulling_pod(deployment, node, policies)


def _pull_policies(pod: Obj) -> dict[str, str]:
    containers = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
    return {container["image"]: container.get("imagePullPolicy", "IfNotPresent") for container in containers}


def _pulling_pod(deployment: Obj, node: str, policies: dict[str, str]) -> Obj:
    name = deployment["metadata"]["name"]
    template = deployment["spec"]["template"]["spec"]
    digest = hashlib.sha256(f"{annotations_of(deployment)[GATE]} {node} {sorted(policies)}".encode()).hexdigest()
    common = {"command": [NO_COMMAND], "securityContext": RESTRICTED}
    containers = [
        {"name": f"pull-{number}", "image": image, "imagePullPolicy": policy, **common}
        for number, (image, policy) in enumerate(policies.items())
    ]
    metadata = {
        "name": f"{name}--pull-{digest[:8]}",
        "namespace": deployment["metadata"]["namespace"],
        "labels": {PULLS_FOR: deployment["metadata"]["uid"]},
        "ownerReferences": [new_controller_ref(deployment)],
    }
    spec = {
        "nodeName": node,
        "containers": containers,
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "automountServiceAccountToken": False,
        **{field: template[field] for field in INHERITED if field in template},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def unfinished_pull(pod: Obj) -> Obstacle | None:
    """Return what a pulling pod still waits for. Any error that is not about the image comes after the pull."""
    node = pod["spec"]["nodeName"]
    statuses = statuses_of(pod)
    for status in statuses:
        waiting = state_of(status, "waiting")
        if waiting.get("reason") in PULL_ERRORS:
            detail = waiting.get("message") or waiting["reason"]
            return Obstacle(f"node {node} cannot pull the new image: {detail}", is_failure=True)
    is_pulling = not statuses or any(
        state_of(status, "waiting").get("reason") == "ContainerCreating" for status in statuses
    )
    return Obstacle(f"waiting for node {node} to pull the new image") if is_pulling and not is_terminal(pod) else None
