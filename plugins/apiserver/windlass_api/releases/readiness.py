"""Wait for objects by the rules of `windlass apply --wait`."""

from collections.abc import Callable, Iterable

from windlass.client.manifests import ObjectResult
from windlass.client.rollout import wait_until_ready
from windlass.clock import Clock
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests

Report = Callable[[str], None]


async def wait_for(
    subrequests: Subrequests,
    results: Iterable[Result],
    clock: Clock,
    seconds: float,
    report: Report,
    *,
    is_cautious: bool = False,
) -> None:
    """Return when workloads are available and Jobs are complete. Raises RolloutError."""
    targets = [
        ObjectResult(
            resource=result.resource,
            kind=result.manifest.kind,
            namespace=result.namespace,
            name=result.manifest.name,
            uid=result.uid,
            action="configured",
            location="",
            warnings=result.warnings,
            error=None,
        )
        for result in results
        if result.resource is not None
    ]
    await wait_until_ready(
        subrequests.client,
        targets,
        timeout_seconds=round(seconds),
        report=report,
        clock=clock,
        shows_addresses=False,
        is_cautious=is_cautious,
    )


def lasting(results: Iterable[Result]) -> list[Result]:
    """Return the objects that should be ready after a release. Hooks have ended, and may be deleted."""
    return [result for result in results if result.action != "skipped" and not result.is_hook]
