"""Finds the claims whose files only one node has, for the commands that take a node out of service."""

from windlass import ForbiddenError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.cli.terminal import escaped
from windlass.client import Client, list_pages
from windlass_kinds.objects.volumes import unsent_writes


async def require_claims(client: Client) -> None:
    """Raise WindlassError if `unsent_on` would be denied, so that a drain stops before it changes anything."""
    try:
        await client.list(PERSISTENTVOLUMECLAIMS, limit=1)
    except ForbiddenError as error:
        raise WindlassError(
            f"nothing was drained, because files that a node has not uploaded cannot be checked for: {error}; "
            "have an administrator grant `list` on persistentvolumeclaims in a ClusterRole"
        ) from error


async def unsent_on(node: str, client: Client) -> list[str]:
    """Return an indented line for each claim that reports unsent files on a node. Raises ApiError."""
    lines = []
    async for page in list_pages(client, PERSISTENTVOLUMECLAIMS):
        lines += [_line(claim, node) for claim in page["items"] if node in unsent_writes(claim)]
    return lines


def _line(claim: Obj, node: str) -> str:
    metadata = claim["metadata"]
    return f"  claim {metadata['namespace']}/{metadata['name']}: {escaped(unsent_writes(claim)[node])}"
