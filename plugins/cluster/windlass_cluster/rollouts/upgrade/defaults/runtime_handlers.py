"""Checks for workloads whose RuntimeClass has a handler that their node ignores. Their next pod would not start."""

from collections.abc import Iterator, Sequence

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj, ObjView
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects
from windlass_kinds.rules.published_ports import pod_spec_of

CHECKING_RUNTIMES = ("docker", "containerd", "cri-o", "hollow", "")
"""The node leaves the handler to these, as before. One without a name has not reported yet."""
WORKLOADS = {
    "deployment": "/apis/apps/v1/deployments",
    "statefulset": "/apis/apps/v1/statefulsets",
    "daemonset": "/apis/apps/v1/daemonsets",
    "replicaset": "/apis/apps/v1/replicasets",
    "replicationcontroller": "/api/v1/replicationcontrollers",
    "cronjob": "/apis/batch/v1/cronjobs",
    "job": "/apis/batch/v1/jobs",
    "pod": "/api/v1/pods",
}


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for each such RuntimeClass that is in use."""
    if survey.cluster.joined:
        return
    for runtime_class in survey.objects("/apis/node.k8s.io/v1/runtimeclasses"):
        name = runtime_class["metadata"]["name"]
        handler = runtime_class["handler"]
        nodes = [node for node in survey.everything("/api/v1/nodes") if _ignores(node, handler)]
        selector = (runtime_class.get("scheduling") or {}).get("nodeSelector") or {}
        nodes = [node for node in nodes if selector.items() <= labels_of(node).items()]
        users = list(_users(survey, name, nodes)) if nodes else []
        if users:
            yield (
                f"{'; '.join(users)}: the next pod would not start on {name_objects('node', nodes)}, because the "
                f"handler {handler} of the RuntimeClass {name} is not served there. Remove `runtimeClassName`, add the "
                f"runtime to `extra_runtimes`, or accept this with {how_to_accept('runtimeclass', runtime_class)}"
            )


def _ignores(node: Obj, handler: str) -> bool:
    status = node.get("status") or {}
    runtime = (status.get("nodeInfo") or {}).get("containerRuntimeVersion", "").partition(":")[0]
    served = {runtime, *(entry.get("name") for entry in status.get("runtimeHandlers") or ())}
    return runtime not in CHECKING_RUNTIMES and handler not in served


def _users(survey: Survey, class_name: str, nodes: Sequence[Obj]) -> Iterator[str]:
    """Name, by kind, the workloads that may start a pod of the class on one of the nodes."""
    for kind, collection in WORKLOADS.items():
        users = []
        for workload in survey.objects(collection):
            spec = pod_spec_of(workload)
            if spec.get("runtimeClassName") != class_name or _is_finished(workload) or _is_listed_by_owner(workload):
                continue
            if any(_may_run_on(spec, node) for node in nodes):
                users.append(workload)
        if users:
            yield name_objects(kind, users)


def _is_listed_by_owner(workload: Obj) -> bool:
    owners = workload["metadata"].get("ownerReferences") or ()
    return any(owner["kind"].lower() in WORKLOADS for owner in owners)


def _is_finished(workload: Obj) -> bool:
    status = workload.get("status") or {}
    true = {condition["type"] for condition in status.get("conditions") or () if condition["status"] == "True"}
    has_ended = status.get("phase") in ("Succeeded", "Failed") or not true.isdisjoint(("Complete", "Failed"))
    return has_ended or workload["spec"].get("replicas") == 0


def _may_run_on(spec: ObjView, node: Obj) -> bool:
    if spec.get("nodeName"):
        return bool(spec["nodeName"] == node["metadata"]["name"])
    return bool((spec.get("nodeSelector") or {}).items() <= labels_of(node).items())
