"""`windlass drain`."""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import click

from windlass import ApiError, ConflictError, ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apis.resources import DAEMONSETS, NODES, PERSISTENTVOLUMES, PODS
from windlass.cli.terminal import escaped
from windlass.cli.toolkit.command import dry_run_option, report
from windlass.client import Client
from windlass.commands import Scope, scoped_command
from windlass.objects import annotations_of, get_controller_of
from windlass_cli.commands.cordon import node_arguments, select_nodes, set_cordon
from windlass_cli.toolkit.options import Timeout
from windlass_cli.unsent_writes import unsent_on
from windlass_kinds.objects.volumes import awaited_uploads, claim_ref, claims_of, fits_node, node_terms

RETRY_SECONDS = 5.0
POLL_SECONDS = 1.0


@dataclass(frozen=True, slots=True)
class Guard:
    """A sort of pod that stops a drain unless `option` is given."""

    option: str
    reason: str
    warning: str


DAEMON = Guard("--ignore-daemonsets", "their DaemonSet would start them again", "ignoring DaemonSet-managed pods")
LOCAL_DATA = Guard("--delete-emptydir-data", "their emptyDir volumes would be lost", "deleting pods with emptyDir data")
UNMANAGED = Guard("--force", "no controller would replace them", "deleting pods that no controller replaces")


@scoped_command()
@node_arguments
@click.option("--ignore-daemonsets", is_flag=True, help="Continue if there are pods of DaemonSets, and leave them.")
@click.option("--delete-emptydir-data", is_flag=True, help="Also evict pods with emptyDir volumes, whose data is lost.")
@click.option("--force", is_flag=True, help="Also evict pods that no controller replaces.")
@click.option("--pod-selector", default="", help="Evict only the pods with these labels.")
@click.option("--grace-period", type=int, default=-1, help="Seconds for each pod to exit.  [default: the pod's]")
@click.option("--timeout", type=Timeout(), default="0", help="How long to wait.  [default: no limit]")
@dry_run_option
def drain(  # noqa: PLR0913 - one per option
    *,
    scope: Scope,
    names: Sequence[str],
    selector: str,
    ignore_daemonsets: bool,
    delete_emptydir_data: bool,
    force: bool,
    pod_selector: str,
    grace_period: int,
    timeout: float,
    dry_run: bool,
) -> None:
    """Cordon a node and evict its pods, for maintenance.

    Evictions wait for PodDisruptionBudgets, and for the upload of files to remote volumes. The drain fails if the node
    then still has files that their server lacks. The node stays cordoned until `windlass uncordon`, also after an
    error.
    """
    given = {DAEMON: ignore_daemonsets, LOCAL_DATA: delete_emptydir_data, UNMANAGED: force}
    nodes = select_nodes(scope, names, selector)
    # All nodes first, so that no pod moves to one that is drained next.
    for node in nodes:
        set_cordon(scope, node, cordoned=True, dry_run=dry_run)
    for node in nodes:
        pods = scope.within("").items(PODS, pod_selector, f"spec.nodeName={node}")
        evictable = _check_guards(scope, node, pods, {guard for guard, is_given in given.items() if is_given})
        _warn_of_local_volumes(scope, node, evictable)
        for pod in evictable:
            click.echo(f"evicting pod {_name(pod)}{' (dry run)' if dry_run else ''}")
        if not dry_run:
            scope.run_light(Evictions(node, evictable, None if grace_period < 0 else grace_period, timeout).run)
        _check_unsent_writes(scope, node, dry_run=dry_run)
        click.echo(f"node/{node} drained{' (dry run)' if dry_run else ''}")


def _name(pod: Obj) -> str:
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def _check_guards(scope: Scope, node: str, pods: Sequence[Obj], lifted: set[Guard]) -> list[Obj]:
    """Return the pods to evict. Raises WindlassError, before any eviction, if a guard applies that is not lifted."""
    pods = [pod for pod in pods if MIRROR_ANNOTATION not in annotations_of(pod)]
    guarded: dict[Guard, list[str]] = defaultdict(list)
    for pod in pods:
        for guard in _guards_of(scope, pod):
            guarded[guard].append(_name(pod))
    lines = [
        f"  {', '.join(names)}: {guard.reason}; use {guard.option} to continue"
        for guard, names in guarded.items()
        if guard not in lifted
    ]
    if lines:
        raise WindlassError("\n".join([f"node/{node} was not drained, because of these pods:", *lines]))
    for guard, names in guarded.items():
        click.echo(f"warning: {guard.warning}: {', '.join(names)}", err=True)
    return [pod for pod in pods if _name(pod) not in guarded.get(DAEMON, ())]


def _warn_of_local_volumes(scope: Scope, node: str, pods: Sequence[Obj]) -> None:
    """Name the claims that no other node can use."""
    used = {
        f"{pod['metadata']['namespace']}/{name}"
        for pod in pods
        for name, is_ephemeral in claims_of(pod)
        if not is_ephemeral
    }
    if not used:
        return
    local = []
    with suppress(ApiError):  # a drain needs no right to read volumes
        others = [other for other in scope.items(NODES) if other["metadata"]["name"] != node]
        for volume in scope.items(PERSISTENTVOLUMES):
            claim = f"{claim_ref(volume).get('namespace')}/{claim_ref(volume).get('name')}"
            is_local = claim in used and node_terms(volume) and not any(fits_node(volume, other) for other in others)
            if is_local and volume["status"].get("phase") == "Bound":
                local.append(claim)
    if local:
        fix = f"`windlass volumes move --from-node {node}` moves them"
        click.echo(f"warning: the pods of these claims cannot run on another node: {', '.join(local)}; {fix}", err=True)


def _check_unsent_writes(scope: Scope, node: str, *, dry_run: bool) -> None:
    """Raise WindlassError if only this node has files of a claim. A dry run warns, since evictions may upload them."""
    try:
        lines = scope.run_light(partial(unsent_on, node))
    except ForbiddenError as error:  # a drain needs no right to read claims
        click.echo(f"warning: cannot check whether {node} has files that it has not uploaded: {error}", err=True)
        return
    if lines and dry_run:
        click.echo("\n".join([f"warning: only node/{node} has these files:", *lines]), err=True)
    elif lines:
        raise WindlassError("\n".join([f"node/{node} was not drained, because only it has these files:", *lines]))


def _guards_of(scope: Scope, pod: Obj) -> list[Guard]:
    if pod["status"].get("phase") in ("Succeeded", "Failed"):
        return []
    owner = get_controller_of(pod)
    if owner is not None and owner["kind"] == "DaemonSet":
        try:
            scope.within(pod["metadata"]["namespace"]).get(DAEMONSETS, owner["name"])
        except NotFoundError:
            owner = None
        else:
            return [DAEMON]
    has_local_data = any("emptyDir" in volume for volume in pod["spec"].get("volumes") or ())
    return [*([LOCAL_DATA] if has_local_data else []), *([UNMANAGED] if owner is None else [])]


class Evictions:
    """Evicts the pods of one node concurrently, so that a pod that must wait for its budget delays no other."""

    def __init__(self, node: str, pods: Sequence[Obj], grace_seconds: int | None, timeout_seconds: float) -> None:
        self._node = node
        self._remaining = {_name(pod): pod for pod in pods}
        self._grace_seconds = grace_seconds
        self._timeout_seconds = timeout_seconds

    async def run(self, client: Client) -> None:
        """Return when the pods no longer exist. Raises WindlassError with those that still do."""
        try:
            async with asyncio.timeout(self._timeout_seconds), asyncio.TaskGroup() as group:
                for pod in self._remaining.values():
                    group.create_task(self._remove(client, pod))
        except TimeoutError:
            report(f"timed out after {self._timeout_seconds:g}s")
        if self._remaining:
            raise WindlassError(f"node/{self._node} was not drained; it still has {', '.join(self._remaining)}")

    async def _remove(self, client: Client, pod: Obj) -> None:
        try:
            await self._evict(client, pod)
            await _wait_until_deleted(client, pod)
        except ApiError as error:
            report(f"pod {_name(pod)}: {error}")
        else:
            del self._remaining[_name(pod)]
            click.echo(f"pod/{pod['metadata']['name']} evicted")

    async def _evict(self, client: Client, pod: Obj) -> None:
        metadata = pod["metadata"]
        reported = ""
        while True:
            try:
                await client.evict(
                    metadata["namespace"],
                    metadata["name"],
                    uid=metadata["uid"],
                    grace_period_seconds=self._grace_seconds,
                )
            except (NotFoundError, ConflictError):  # it is deleted, or a new pod has its name
                if await _current(client, pod) is None:
                    return
            except ApiError as error:
                if error.code != 429 and not error.namespace_is_going:
                    raise
                reason = " ".join([error.message, *(cause.message for cause in error.details.causes)])
                if reason != reported:
                    click.echo(f"waiting to evict pod {_name(pod)}: {reason}", err=True)
                reported = reason
            else:
                return
            await asyncio.sleep(RETRY_SECONDS)


async def _wait_until_deleted(client: Client, pod: Obj) -> None:
    """Poll a pod, which needs no right to watch, and report the uploads that it waits for."""
    reported = ""
    while current := await _current(client, pod):
        awaited = awaited_uploads(current)
        if awaited and awaited != reported:
            click.echo(f"waiting for pod {_name(pod)}: {escaped(awaited)}", err=True)
        reported = awaited
        await asyncio.sleep(POLL_SECONDS)


async def _current(client: Client, pod: Obj) -> Obj | None:
    """Return the newest version of a pod, or None if it was deleted or replaced."""
    metadata = pod["metadata"]
    try:
        current = await client.get(PODS, metadata["name"], metadata["namespace"])
    except NotFoundError:
        return None
    return current if current["metadata"]["uid"] == metadata["uid"] else None
