"""`windlass abandon-writes`."""

import asyncio
from functools import partial

import click

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS
from windlass.cli.questions import confirm
from windlass.cli.terminal import escaped
from windlass.client import Client
from windlass.client.client import STRATEGIC_MERGE_PATCH
from windlass.commands import Scope, scoped_command
from windlass.objects import is_ready
from windlass_cli.toolkit.completion import complete_nodes
from windlass_kinds.objects.volumes import ABANDONED, WAITING, unsent_condition, unsent_patch, unsent_writes

POLL_SECONDS = 0.5
RESPONSE_SECONDS = 180.0
"""The node may first have to time out in an attempt to reach the server."""
FORCE = "`--force` only removes the report"


@scoped_command("abandon-writes")
@click.argument("claim")
@click.option("--node", required=True, shell_complete=complete_nodes, help="The node that has the files.")
@click.option("--yes", "-y", is_flag=True, help="Do not ask for confirmation.")
@click.option("--force", is_flag=True, help="Only remove the report, as for a node that was installed again.")
def abandon_writes(*, scope: Scope, claim: str, node: str, yes: bool, force: bool) -> None:
    """Give up the files of a claim that a node cannot upload.

    A node that is Ready stops its pods of that claim, and sets the files aside on its disk. For any other node, the
    report is removed from the claim. A node that still has the files reports them again.
    """
    found = scope.get(PERSISTENTVOLUMECLAIMS, claim)
    reports = unsent_writes(found)
    if node not in reports:
        others = f"; it reports some on {', '.join(reports)}" if reports else ""
        raise WindlassError(f"claim {claim} reports no unsent files on node {node}{others}")
    report = escaped(reports[node])
    is_live = not force and _is_ready(scope, node)
    if is_live and _reason(found, node) not in (WAITING, ABANDONED):
        raise WindlassError(f"no file of claim {claim} is known to wait for an upload; {FORCE}\n  {report}")
    if not yes:
        click.echo(report, err=True)
        effect = f", and stop the claim's pods on {node}" if is_live else ""
        confirm(f"Give up these files{effect}?")
    if is_live:
        remaining = scope.run_light(partial(_set_aside, found, node))
        click.echo(escaped(remaining) or f"claim {claim} has no unsent files on node {node} any more")
    else:
        scope.run_light(partial(_patch, found, node, None))
        click.echo(f"claim {claim} no longer reports the unsent files of node {node}")


def _is_ready(scope: Scope, node: str) -> bool:
    try:
        return is_ready(scope.get(NODES, node))
    except NotFoundError:
        return False


def _reason(claim: Obj, node: str) -> str:
    return str((unsent_condition(claim, node) or {}).get("reason", ""))


async def _set_aside(claim: Obj, node: str, client: Client) -> str:
    """Request that the node sets its waiting files aside, and return its next report."""
    metadata = claim["metadata"]
    try:
        async with asyncio.timeout(RESPONSE_SECONDS):
            while _reason(claim, node) in (WAITING, ABANDONED):
                if _reason(claim, node) == WAITING:  # also if a new report of the node has replaced the request
                    await _patch(claim, node, {"reason": ABANDONED}, client)
                await asyncio.sleep(POLL_SECONDS)
                claim = await client.get(PERSISTENTVOLUMECLAIMS, metadata["name"], metadata["namespace"])
    except TimeoutError:
        text = f"node {node} has not set the files aside within {RESPONSE_SECONDS:g} s; see its agent's log. {FORCE}"
        raise WindlassError(text) from None
    return unsent_writes(claim).get(node, "")


async def _patch(claim: Obj, node: str, condition: Obj | None, client: Client) -> None:
    metadata = claim["metadata"]
    await client.patch(
        PERSISTENTVOLUMECLAIMS,
        metadata["name"],
        unsent_patch(metadata["uid"], node, condition),
        metadata["namespace"],
        patch_type=STRATEGIC_MERGE_PATCH,
        subresource="status",
    )
