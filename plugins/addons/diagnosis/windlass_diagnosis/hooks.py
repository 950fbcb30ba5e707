"""The hooks through which plugins add checks, and manifest formats supply their wording."""

from collections.abc import AsyncIterable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import TYPE_CHECKING, Any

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
    resource: Resource[Any]
    examine: Callable[[Any, ClusterReader], Iterable[Finding] | AsyncIterable[Finding]]


@dataclass(frozen=True, slots=True)
class Wording:
    """How to speak about an object that a manifest format has generated, to a user who has never seen that object.

    Wording("web", "process web", terms={"`env`": "`variables`", "pod": "process", "ConfigMap": None})
    """

    name: str
    """Its name in the user's file. `windlass why NAME` finds it by that."""
    title: str
    """The heading of its problems."""
    _: KW_ONLY
    terms: Mapping[str, str | None] = field(default_factory=dict)
    """Replacements for whole words and phrases, in which `*` stands for any name. Quotations stay as they are.

    A sentence of a fix or a line of evidence is left out if it has a term whose replacement is None, or a field of
    Kubernetes such as `fsGroup` that no term covers.
    """
    fixes: Mapping[str, str] = field(default_factory=dict)
    """Fixes that replace those of the checks, by the problem's `reason`."""
    logs: Mapping[str, str] = field(default_factory=dict)
    """The command that prints the log of each container, in backticks."""
    warnings: Sequence[str] = ()
    """What the last apply warned about. Each problem repeats the first few."""
    plain_secrets: Collection[str] = ()
    """The generated Secrets that hold ordinary settings. Of these, only what looks like a credential is hidden."""
    start_seconds: Mapping[str, float] = field(default_factory=dict)
    """For each container whose startup probe never gives up, how long the user allows it to fail."""
    is_server: bool = False
    """Whether an exit with code 0 is a problem, although the container is not restarted."""


@hookspec(firstresult=True)
def diagnosis_wording(obj: Obj) -> Wording | None:
    """Return the wording for an object that your manifest format has generated, or else None.

    Runs on the API server's event loop, and must not block or change `obj`. For a pod, `obj` is its workload, unless
    the caller may not read that. Implement it with `@hookimpl(optionalhook=True)`, and import `Wording` inside the
    function.
    """


@hookspec
def register_diagnosis_checks() -> Sequence[Check]:  # type: ignore[empty-body]
    """Return checks for `windlass why` and the dashboard. Runs in the API server, for each diagnosis.

    Implement it with `@hookimpl(optionalhook=True)`, so that the plugin also loads where the diagnosis is blocked.
    """
