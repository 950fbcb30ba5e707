"""Drains a node from a controller or a script, with the code of `windlass drain`."""

from collections.abc import Callable, Collection

from windlass import WindlassError
from windlass.apis.resources import NODES, PODS
from windlass.client import Client
from windlass.clock import Clock, SystemClock
from windlass.objects import key_of
from windlass_cli.evictions import DAEMON, Evictions, sort_pods, unsent_error
from windlass_cli.unsent_writes import require_claims, unsent_on

__all__ = ["drain_node"]


async def drain_node(
    client: Client,
    name: str,
    *,
    expendable: Collection[str] = (),
    timeout_seconds: float | None = None,
    clock: Clock | None = None,
    report: Callable[[str], None] = lambda _line: None,
) -> None:
    """Cordon a node and evict its pods, as `windlass drain --ignore-daemonsets` does. Return when they are deleted.

    Evictions wait for PodDisruptionBudgets and for uploads to remote volumes. `report` gets a line for each wait and
    each failure. The node stays cordoned, also after an error, and the call can be repeated.

    Raises WindlassError without evicting anything if a pod has no controller or has an emptyDir volume, unless its UID
    is in `expendable`, or if the client may not list all claims. It also does so after the timeout, and if the node
    still has files that a remote volume's server lacks. Local volumes stay on the node.
    """
    await require_claims(client)
    await client.patch(NODES, name, {"spec": {"unschedulable": True}})
    pods = (await client.list(PODS, field_selector=f"spec.nodeName={name}"))["items"]
    evictable, guarded = await sort_pods(pods, client)
    allowed = {key_of(pod) for pod in pods if pod["metadata"]["uid"] in expendable}
    lines = []
    for guard, names in guarded.items():
        blocking = [key for key in names if key not in allowed]
        if blocking and guard is not DAEMON:
            lines.append(f"  {', '.join(blocking)}: {guard.reason}")
    if lines:
        raise WindlassError("\n".join([f"node/{name} was not drained, because of these pods:", *lines]))
    evictions = Evictions(
        node=name,
        pods=evictable,
        on_evicted=lambda _pod: None,
        on_waiting=report,
        on_error=report,
        timeout_seconds=timeout_seconds,
        clock=clock or SystemClock(),
    )
    await evictions.run(client)
    unsent = await unsent_on(name, client)
    if unsent:
        raise unsent_error(name, unsent)
