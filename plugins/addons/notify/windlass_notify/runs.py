"""What a message adds for a Job of `windlass run`. Deleting that Job would delete its results. Pure."""

from windlass import ObjView
from windlass.objects import annotations_of, labels_of

LABEL = "windlass.dev/run"
CANCELLED = "windlass.dev/run-cancelled"
FETCHED = "windlass.dev/run-fetched"
HAS_FILES = ("windlass.dev/run-directory", "windlass.dev/run-output")


def is_cancelled(job: ObjView) -> bool:
    """Return whether a Job is a cancelled run, which has the condition Complete."""
    return LABEL in labels_of(job) and CANCELLED in annotations_of(job)


def results_of(job: ObjView) -> list[str]:
    """Return the line that leads to a run's files, if it has any that were not fetched."""
    annotations = annotations_of(job)
    if LABEL not in labels_of(job) or FETCHED in annotations or annotations.keys().isdisjoint(HAS_FILES):
        return []
    return ["Files: `windlass runs fetch {name} -n {namespace}`".format_map(job["metadata"])]
