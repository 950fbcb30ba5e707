"""Workloads whose pods are held back by a gate, as for Compose's `depends_on`."""

from collections.abc import Iterator

from windlass import Obj
from windlass.objects import annotations_of
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_kinds.objects.workloads import is_gated

WAITING, FAILED = "windlass.dev/gate-waiting", "windlass.dev/gate-failed"
FAILURE_SECONDS = 5.0
"""Long enough for the dependency's own diagnosis to be reported too."""
UNATTENDED = "waiting for its gate, which the manager's plugin windlass-compose opens"


def examine(workload: Obj, _cluster: ClusterReader) -> Iterator[Finding]:
    """Yield the reason that the gate's controller has recorded."""
    if not is_gated(workload):
        return
    annotations = annotations_of(workload)
    if failure := annotations.get(FAILED):
        fix = f"Fix that service, which `windlass why -n {workload['metadata']['namespace']}` also lists. Old pods keep running."
        yield Problem("GateFailed", f"Its new pods do not start: {failure}.", fix, grace_seconds=FAILURE_SECONDS)
    else:
        yield Pending(annotations.get(WAITING, UNATTENDED))
