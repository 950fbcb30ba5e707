"""Helm's hooks among the objects of an apply. `helm template` prints all of them. Pure."""

from collections.abc import Sequence

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.apis.job_pods import HELM_HOOK
from windlass.errors import BadRequestError
from windlass.objects import annotations_of

OTHER_EVENTS = frozenset(
    {"pre-delete", "post-delete", "pre-rollback", "post-rollback", "test", "test-success", "test-failure"}
)
"""The events that are no part of an installation or an upgrade. Their hooks may delete the release's data."""


def without_other_hooks(manifests: Sequence[Manifest]) -> tuple[list[Manifest], list[str]]:
    """Return the objects that Helm would install, and a warning for each other one. Raises 400 if none is left."""
    installed = []
    warnings = []
    for manifest in manifests:
        events = _events(manifest.obj)
        if events and OTHER_EVENTS.issuperset(events):
            warnings.append(f'skipped {manifest.kind} "{manifest.name}": it is a Helm hook for {", ".join(events)}')
        else:
            installed.append(manifest)
    if warnings and not installed:
        raise BadRequestError(f"{warnings[0]}; to apply it, remove its annotation {HELM_HOOK}")
    return installed, warnings


def hook_warnings(declared: Obj) -> list[str]:
    """Warn that a hook does not wait for its turn."""
    events = _events(declared)
    if not events:
        return []
    advice = "use `helm install`, or `helm template --no-hooks`"
    return [f"this Helm hook ({', '.join(events)}) is applied at once, like any other object; {advice}"]


def _events(declared: Obj) -> list[str]:
    annotations = annotations_of(declared)
    # The object has not been validated yet.
    listed = annotations.get(HELM_HOOK) if isinstance(annotations, dict) else None
    if not isinstance(listed, str):
        return []
    return listed.lower().replace(",", " ").split()
