"""The hook through which plugins add checks."""

from collections.abc import AsyncIterable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from windlass import Obj, Resource, hookspec
from windlass_diagnosis.problem import Finding

if TYPE_CHECKING:
    from windlass_diagnosis.reader import ClusterReader


@dataclass(frozen=True, slots=True)
class Check:
    """A generator function that examines each object of `resource`, and yields its problems.

        def paused(deployment, cluster):
            if deployment["spec"].get("paused"):
                yield Problem("Paused", "The rollout is paused.", "Set `paused: false`.", severity="warning")

        Check("paused", DEPLOYMENTS, paused)

    `examine` runs on the API server's event loop, and must not block or change the object. To read other objects
    from `cluster`, it is `async def`. Objects that are being deleted are not passed to it.
    """

    name: str
    resource: Resource
    examine: Callable[[Obj, "ClusterReader"], Iterable[Finding] | AsyncIterable[Finding]]


@hookspec
def register_diagnosis_checks() -> Sequence[Check]:  # type: ignore[empty-body]
    """Return checks for `windlass why` and the dashboard. Runs in the API server, for each diagnosis.

    Implement it with `@hookimpl(optionalhook=True)`, so that the plugin also loads where the diagnosis is blocked.
    """
