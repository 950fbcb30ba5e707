"""Finds the claims whose files only one node has, for the commands that take a node out of service."""

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.cli.terminal import escaped
from windlass.client import Client, list_pages
from windlass_kinds.objects.volumes import unsent_writes


async def unsent_on(node: str, client: Client) -> list[str]:
    """Return an indented line for each claim that reports unsent files on a node. Raises ApiError."""
    lines = []
    async for page in list_pages(client, PERSISTENTVOLUMECLAIMS):
        lines += [_line(claim, node) for claim in page["items"] if node in unsent_writes(claim)]
    return lines


def _line(claim: Obj, node: str) -> str:
    metadata = claim["metadata"]
    return f"  claim {metadata['namespace']}/{metadata['name']}: {escaped(unsent_writes(claim)[node])}"
