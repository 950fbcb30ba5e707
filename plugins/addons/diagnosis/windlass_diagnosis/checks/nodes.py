"""Nodes that are not ready, under pressure or degraded. Pure."""

from collections.abc import Iterator

from windlass import Obj, ObjView
from windlass.objects import find_condition
from windlass_diagnosis.checks import disks, volumes
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import duration
from windlass_kinds.objects.volumes import is_fenced

JOIN_SECONDS = 20.0
"""A new node is not ready until its runtime and its network are."""
PRESSURES = {
    "MemoryPressure": (
        "memory",
        "Stop other programs on it, or set memory limits. `windlass top pods -A` shows what pods use.",
    ),
    "DiskPressure": ("disk space", "Free space on the file systems of its data directory and its images."),
    "PIDPressure": ("process IDs", "Find the program on it that keeps starting processes or threads, and stop it."),
}
DOCTOR = "Run `windlass doctor` on that machine."
FORECASTS = {"DiskFilling": "Delete files on it that are not needed, or enlarge it.", "CertificateExpiring": DOCTOR}
"""The fixes for the conditions with which a node warns early."""


def examine(node: Obj, cluster: ClusterReader) -> Iterator[Problem]:
    """Yield a problem for each bad condition. A cordon is intended, so it is none."""
    conditions = node.get("status", {}).get("conditions") or ()
    ready = find_condition(conditions, "Ready") or {"type": "Ready", "status": "Unknown"}
    if ready["status"] != "True":
        if cluster.age(node) > JOIN_SECONDS:
            yield _not_ready(node, ready, cluster)
        return  # its other conditions are out of date
    if is_fenced(node):
        fix = f"Run `windlass unfence {node['metadata']['name']}`."
        yield Problem("NodeFenced", "The node is back, but is still declared out of service.", fix, severity="warning")
    for condition in conditions:
        kind = condition["type"]
        evidence = [_line(condition, cluster)]
        if condition["status"] != "True":
            continue
        if kind in PRESSURES:
            yield _pressure(node, condition, cluster)
        elif kind in FORECASTS:
            yield Problem(kind, condition.get("message") or kind, FORECASTS[kind], severity="warning")
        elif kind == "NetworkUnavailable":
            yield Problem(kind, "The node's pod network is not set up.", DOCTOR, evidence)
        elif kind.endswith("Degraded"):
            cause = f"The node is degraded: {condition.get('message') or kind}".removesuffix(".") + "."
            yield Problem(kind, cause, DOCTOR, [f"{kind}: {condition.get('reason', '')}"], severity="warning")


def _pressure(node: Obj, condition: ObjView, cluster: ClusterReader) -> Problem:
    kind = condition["type"]
    cause, remedy = disks.explanation_of(node)
    if kind == "DiskPressure" and cause:
        evidence = [_line({**condition, "message": ""}, cluster)]
        return Problem(kind, f"The node gets no new pods. {cause}", remedy or "Wait for that.", evidence)
    lacking, fix = PRESSURES[kind]
    cause = f"The node is low on {lacking}, so it evicts pods and rejects new ones."
    return Problem(kind, cause, fix, [_line(condition, cluster)])


def _not_ready(node: Obj, ready: ObjView, cluster: ClusterReader) -> Problem:
    evidence = [_line(ready, cluster)]
    if ready["status"] == "False":
        return Problem("NodeNotReady", "The node reports that it cannot run pods.", DOCTOR, evidence)
    fix = "Check that the machine runs and can reach the API server, and run `windlass status` on it."
    if not is_fenced(node):
        fix += " " + volumes.FENCE.format(node=node["metadata"]["name"])
    return Problem("NodeNotReady", "The node has stopped reporting its status.", fix, evidence)


def _line(condition: ObjView, cluster: ClusterReader) -> str:
    since = duration(cluster.seconds_since(condition.get("lastTransitionTime")))
    detail = ": ".join(filter(None, (condition.get("reason"), condition.get("message"))))
    return f"{condition['type']} has been {condition['status']} for {since}: {detail}".removesuffix(": ")
