"""Keeps a ReplicaSet from replacing a pod that runs once. Pure.

A pod can disappear at any moment, so the status lists it from its start. One that is listed, and is neither active nor
completed, is lost. It keeps its place until the ReplicaSet is scaled down.
"""

from collections.abc import Sequence
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.objects import annotations_of, is_being_deleted, remove_condition, set_condition
from windlass_controllers.pods import is_active, may_have_run, wanted_replicas
from windlass_kinds.objects.pods import PODS_LOST, RUNS_ONCE, runs_once
from windlass_kinds.objects.workloads import pod_record, recorded_pods

PODS_STARTED = "PodsStarted"


class SingleRuns(NamedTuple):
    """The names of the pods that have started and not completed.

    It also holds the terminated pods that no longer have a place.
    """

    active: Sequence[str] = ()
    lost: Sequence[str] = ()
    surplus: Sequence[Obj] = ()


def find_single_runs(replica_set: ObjView, owned: Sequence[Obj], completed: Sequence[str]) -> SingleRuns:
    """Compare the recorded starts with the pods."""
    if RUNS_ONCE not in annotations_of(replica_set):
        return SingleRuns()
    present = {_name(pod): pod for pod in owned if runs_once(pod) and may_have_run(pod) and not is_being_deleted(pod)}
    started = dict.fromkeys([*recorded_pods(replica_set, PODS_STARTED), *present])
    active = {_name(pod) for pod in owned if is_active(pod)}
    ended = [name for name in started if name not in active and name not in completed]
    wanted = wanted_replicas(replica_set)
    places = max(wanted - len(active) - len(completed), 0)
    return SingleRuns(
        active=[name for name in started if name in active and name in present and wanted],
        lost=ended[:places],
        surplus=[present[name] for name in ended[places:] if name in present],
    )


def record_single_runs(conditions: list[Obj], runs: SingleRuns, now: str) -> list[Obj]:
    """Return the conditions with the started and the lost pods."""
    for kind, names in ((PODS_STARTED, [*runs.active, *runs.lost]), (PODS_LOST, runs.lost)):
        if names:
            record = pod_record(kind, "RunsOnce", names)
            conditions = set_condition(conditions, record, now)
        else:
            conditions = remove_condition(conditions, kind)
    return conditions


def _name(pod: Obj) -> str:
    return str(pod["metadata"]["name"])
