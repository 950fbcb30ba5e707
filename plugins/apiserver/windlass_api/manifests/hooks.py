"""When an object is applied, according to the annotations of Helm and of Argo CD. Pure.

A hook with both annotations follows Helm's: they come from a chart, whose Argo CD events are only an approximation.
The objects have not been validated yet.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Self

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.apis.job_pods import HELM_HOOK
from windlass.errors import BadRequestError

ARGO_HOOK = "argocd.argoproj.io/hook"
WAVE = "argocd.argoproj.io/sync-wave"
WEIGHT = "helm.sh/hook-weight"
DELETE_POLICIES = ("helm.sh/hook-delete-policy", "argocd.argoproj.io/hook-delete-policy")
OTHER_EVENTS = frozenset(
    {"pre-delete", "post-delete", "pre-rollback", "post-rollback", "test", "test-success", "test-failure"}
    | {"skip", "syncfail", "predelete", "postdelete"}
)
"""The events that are no part of an installation or an upgrade. Their hooks may delete the release's data."""


class Phase(IntEnum):
    """The parts of a release, in their order."""

    PRE = 0
    MAIN = 1
    POST = 2


_ARGO_EVENTS = {"presync": Phase.PRE, "sync": Phase.MAIN, "postsync": Phase.POST}
_INSTALL_EVENTS = _ARGO_EVENTS | {"pre-install": Phase.PRE, "post-install": Phase.POST}
_UPGRADE_EVENTS = _ARGO_EVENTS | {"pre-upgrade": Phase.PRE, "post-upgrade": Phase.POST}


@dataclass(frozen=True, slots=True)
class Timing:
    """An object's annotations. An ordinary object has no `events`. `order` is its wave or its weight."""

    events: tuple[str, ...] = ()
    order: int = 0
    is_deleted_on_success: bool = False
    is_deleted_on_failure: bool = False

    @classmethod
    def of(cls, manifest: Manifest) -> Self:
        """Read the annotations. Raises 400 for a value that would put a hook in the wrong place."""
        obj = manifest.obj
        annotation = HELM_HOOK if _words(obj, HELM_HOOK) else ARGO_HOOK
        events = tuple(event for event in _words(obj, annotation) if event != "crd-install")  # Helm 2's CRDs
        for event in events:
            if event not in OTHER_EVENTS and event not in _INSTALL_EVENTS and event not in _UPGRADE_EVENTS:
                location = manifest.locate(f"metadata.annotations.{annotation}")
                raise BadRequestError(f"{location}: {annotation} has the unknown event {event[:100]!r}")
        policies = {word.replace("-", "") for name in DELETE_POLICIES for word in _words(obj, name)}
        has_weight = bool(events and _words(obj, WEIGHT)) and (annotation == HELM_HOOK or not _words(obj, WAVE))
        order = _number(manifest, WEIGHT if has_weight else WAVE)
        return cls(events, order, "hooksucceeded" in policies, "hookfailed" in policies)

    def phases(self, *, is_install: bool) -> list[Phase]:
        """Return the phases of such a release in which the object is applied, in their order."""
        if not self.events:
            return [Phase.MAIN]
        phases = _INSTALL_EVENTS if is_install else _UPGRADE_EVENTS
        return sorted({phases[event] for event in self.events if event in phases})


def is_hook(manifest: Manifest) -> bool:
    """Return whether an object has a hook's annotation, valid or not."""
    return bool(_words(manifest.obj, ARGO_HOOK) or _words(manifest.obj, HELM_HOOK))


def without_other_hooks(manifests: Sequence[Manifest]) -> tuple[list[Manifest], list[str]]:
    """Return the objects that a release may apply, and a warning for each other one. Raises 400 if none is left."""
    installed = []
    warnings = []
    for manifest in manifests:
        events = Timing.of(manifest).events
        if events and OTHER_EVENTS.issuperset(events):
            warnings.append(f'skipped {manifest.kind} "{manifest.name}": it is a hook for {", ".join(events)}')
        else:
            installed.append(manifest)
    if warnings and not installed:
        raise BadRequestError(f"{warnings[0]}; to apply it, remove its annotation {HELM_HOOK} or {ARGO_HOOK}")
    return installed, warnings


def _words(obj: Obj, annotation: str) -> list[str]:
    annotations = obj["metadata"].get("annotations")
    listed = annotations.get(annotation) if isinstance(annotations, dict) else None
    return listed.lower().replace(",", " ").split() if isinstance(listed, str) else []


def _number(manifest: Manifest, annotation: str) -> int:
    try:
        return int(" ".join(_words(manifest.obj, annotation)) or 0)
    except ValueError:
        location = manifest.locate(f"metadata.annotations.{annotation}")
        raise BadRequestError(f"{location}: {annotation} must be a whole number") from None
