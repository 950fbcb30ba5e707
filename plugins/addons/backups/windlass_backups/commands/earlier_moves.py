"""Finds the VolumeMoves of an interrupted command. They continue without it, so repeating it must start no others."""

from windlass import ForbiddenError, Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import Client
from windlass.objects import is_being_deleted
from windlass_backups.lookups import find, items
from windlass_backups.moves.model import FINISHED, MovePhase, phase_of, volumes_of
from windlass_backups.names import MOVES


async def running_moves(client: Client, namespace: str, options: Obj) -> list[Obj]:
    """Return the unfinished moves that a command has created. `options` is their spec without the claim."""
    return [move for move in await _moves_with(client, namespace, options) if phase_of(move) not in FINISHED]


async def completed_move(client: Client, namespace: str, claim_name: str, options: Obj) -> Obj | None:
    """Return the move with these options that has given a claim its present volume, or None."""
    claim = await find(client, PERSISTENTVOLUMECLAIMS, claim_name, namespace)
    if claim is None:
        return None
    for move in await _moves_with(client, namespace, options):
        new_volumes = [entry.get("newVolume") for entry in volumes_of(move)]
        has_succeeded = phase_of(move) == MovePhase.SUCCEEDED
        if has_succeeded and is_for(move, namespace, claim_name) and claim["spec"].get("volumeName") in new_volumes:
            return move
    return None


def is_for(move: Obj, namespace: str, claim_name: str) -> bool:
    """Return whether a move's options apply to a claim. A new class is only for the claim that the move names."""
    names = [move["spec"]["claimName"]]
    if not move["spec"].get("storageClassName"):
        names += [entry["claimName"] for entry in volumes_of(move)]
    return move["metadata"]["namespace"] == namespace and claim_name in names


async def _moves_with(client: Client, namespace: str, options: Obj) -> list[Obj]:
    try:
        moves = await items(client, MOVES, namespace)
    except ForbiddenError:  # a move needs only `create` and `get`
        return []
    of_commands = [move for move in moves if move["metadata"].get("generateName") and not is_being_deleted(move)]
    return [move for move in of_commands if _given(move["spec"]) == _given(options)]


def _given(spec: Obj) -> Obj:
    """Return the options that are set in a move's spec."""
    return {field: value for field, value in spec.items() if value and field != "claimName"}
