"""`windlass drain`."""

import math
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import click

from windlass import ApiError, Obj, WindlassError
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import NODES, PERSISTENTVOLUMES, PODS
from windlass.cli.terminal import escaped
from windlass.cli.toolkit.command import dry_run_option, report
from windlass.commands import Scope, scoped_command
from windlass_cli.commands.cordon import node_arguments, select_nodes, set_cordon
from windlass_cli.evictions import (
    DAEMON,
    LOCAL_DATA,
    POLL_SECONDS,
    RETRY_SECONDS,
    UNMANAGED,
    Evictions,
    Guard,
    sort_pods,
    unsent_error,
)
from windlass_cli.toolkit.options import Timeout
from windlass_cli.unsent_writes import require_claims, unsent_on
from windlass_kinds.objects.volumes import claim_ref, claims_of, fits_node, node_terms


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
    then still has files that their server lacks, so it needs the right to list all claims. The node stays cordoned
    until `windlass uncordon`, also after an error.
    """
    given = {DAEMON: ignore_daemonsets, LOCAL_DATA: delete_emptydir_data, UNMANAGED: force}
    nodes = select_nodes(scope, names, selector)
    scope.run_light(require_claims)
    # All nodes first, so that no pod moves to one that is drained next.
    for node in nodes:
        set_cordon(scope, node, cordoned=True, dry_run=dry_run)
    for node in nodes:
        pods = scope.within("").items(PODS, pod_selector, f"spec.nodeName={node}")
        evictable = _check_guards(scope, node, pods, {guard for guard, is_given in given.items() if is_given})
        _warn_of_local_volumes(scope, node, evictable)
        for pod in evictable:
            click.echo(f"evicting pod {key_of(pod)}{' (dry run)' if dry_run else ''}")
        if not dry_run:
            scope.run_light(_evictions(node, evictable, grace_period, timeout).run)
        _check_unsent_writes(scope, node, dry_run=dry_run)
        click.echo(f"node/{node} drained{' (dry run)' if dry_run else ''}")


def _evictions(node: str, pods: Sequence[Obj], grace_period: int, timeout_seconds: float) -> Evictions:
    return Evictions(
        node=node,
        pods=pods,
        on_evicted=lambda pod: click.echo(f"pod/{pod['metadata']['name']} evicted"),
        on_waiting=lambda line: click.echo(escaped(line), err=True),
        on_error=report,
        grace_seconds=None if grace_period < 0 else grace_period,
        timeout_seconds=None if timeout_seconds == math.inf else timeout_seconds,
        retry_seconds=RETRY_SECONDS,
        poll_seconds=POLL_SECONDS,
    )


def _check_guards(scope: Scope, node: str, pods: Sequence[Obj], lifted: set[Guard]) -> list[Obj]:
    """Return the pods to evict. Raises WindlassError, before any eviction, if a guard applies that is not lifted."""
    evictable, guarded = scope.run_light(partial(sort_pods, pods))
    lines = [
        f"  {', '.join(names)}: {guard.reason}; use {guard.option} to continue"
        for guard, names in guarded.items()
        if guard not in lifted
    ]
    if lines:
        raise WindlassError("\n".join([f"node/{node} was not drained, because of these pods:", *lines]))
    for guard, names in guarded.items():
        click.echo(f"warning: {guard.warning}: {', '.join(names)}", err=True)
    return evictable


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
    lines = scope.run_light(partial(unsent_on, node))
    if lines and dry_run:
        click.echo("\n".join([f"warning: only node/{node} has these files:", *lines]), err=True)
    elif lines:
        raise unsent_error(node, lines)
