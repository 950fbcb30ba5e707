"""Warns of the nodes on which a service loses its files outside volumes at each start."""

from contextlib import suppress

from windlass import ForbiddenError
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass_compose.commands.target import report
from windlass_kinds.objects.kept_files import KEPT_FILES_FEATURE

SHOWN_NODES = 3


async def warn_of_unkept_files(client: Client) -> None:
    """Report the nodes that cannot keep files, if the user may list nodes."""
    lacking = []
    with suppress(ForbiddenError):
        for node in (await client.list(NODES))["items"]:
            status = node.get("status") or {}
            runtime = (status.get("nodeInfo") or {}).get("containerRuntimeVersion", "").partition(":")[0]
            if runtime not in ("", "hollow") and KEPT_FILES_FEATURE not in (status.get("declaredFeatures") or ()):
                lacking.append(f"{node['metadata']['name']} ({runtime})")
    if lacking:
        others = len(lacking) - SHOWN_NODES
        names = ", ".join(lacking[:SHOWN_NODES]) + (f" and {others} more" if others > 0 else "")
        report(
            f"warning: on node {names}, a service loses its files outside volumes when it stops, restarts or crashes; "
            "keep its data in a volume"
        )
