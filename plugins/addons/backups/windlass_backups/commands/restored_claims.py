"""Waits for the claims of a restored cluster, and reports what became of each."""

import asyncio
import time

import click

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.objects import annotations_of
from windlass_backups.cluster.claims import LOST, RESTORED, SHARED
from windlass_backups.commands.docker_volumes import wait_for_docker
from windlass_backups.lookups import items
from windlass_backups.names import ON_NODE, RESTORES, phase_of
from windlass_backups.wording import describe_task
from windlass_kinds.objects.docker_volumes import REQUEST
from windlass_kinds.objects.volumes import is_bound

POLL_SECONDS = 1.0


async def follow_claims(client: Client, idle_seconds: float) -> tuple[list[str], list[str]]:
    """Wait until all claims are restored, or nothing has happened for `idle_seconds`.

    Return the claims that still wait, and those that get no data.
    """
    waiting = await _wait(client, idle_seconds)
    for claim in await items(client, PERSISTENTVOLUMECLAIMS):
        if {RESTORED, REQUEST} <= annotations_of(claim).keys() and is_bound(claim):
            await wait_for_docker(client, claim["metadata"]["namespace"], claim["metadata"]["name"])
    lost = await _lost_claims(client)
    for name in lost:
        click.echo(f"claim {name} has no backup, so its pods do not start. To start empty, delete it and its pods")
    return waiting, lost


async def _wait(client: Client, idle_seconds: float) -> list[str]:
    """Print each claim's progress. Return the unbound claims once no restore has been active for `idle_seconds`."""
    shown: dict[str, str] = {}
    active_at = time.monotonic()
    while True:
        claims = [claim for claim in await items(client, PERSISTENTVOLUMECLAIMS) if RESTORED in annotations_of(claim)]
        restores = {_name(restore, restore["spec"]["claimName"]): restore for restore in await items(client, RESTORES)}
        waiting = []
        for claim in claims:
            name = _name(claim, claim["metadata"]["name"])
            restore = restores.get(name, {})
            state = f"restored as of {annotations_of(claim)[RESTORED]}" if is_bound(claim) else describe_task(restore)
            if not is_bound(claim):
                waiting.append(name)
            if state != shown.get(name):
                click.echo(f"claim {name}: {state}", err=not is_bound(claim))
            if phase_of(restore) in ON_NODE or (is_bound(claim) and state != shown.get(name)):
                active_at = time.monotonic()
            shown[name] = state
        if not waiting or time.monotonic() - active_at > idle_seconds:
            return waiting
        await asyncio.sleep(POLL_SECONDS)


async def _lost_claims(client: Client) -> list[str]:
    lost = {
        volume["metadata"]["name"]
        for volume in await items(client, PERSISTENTVOLUMES)
        if annotations_of(volume).get(LOST) not in (None, SHARED)
    }
    claims = await items(client, PERSISTENTVOLUMECLAIMS)
    return [_name(claim, claim["metadata"]["name"]) for claim in claims if claim["spec"].get("volumeName") in lost]


def _name(obj: Obj, name: str) -> str:
    return f"{obj['metadata']['namespace']}/{name}"
