"""Warns of the nodes, images and runtimes with which a service loses its files outside volumes at each start."""

from collections.abc import Iterable
from contextlib import suppress

from windlass import ForbiddenError, Obj
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.plugin.interfaces.runtime import is_host_image
from windlass_compose.commands.target import report
from windlass_kinds.objects.kept_files import KEPT_FILES_FEATURE

SHOWN_NODES = 3
LOSS = "loses its files outside volumes when it stops, restarts or crashes"
ADVICE = "keep its data in a volume"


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
        report(f"warning: on node {names}, a service {LOSS}; {ADVICE}")


def warn_of_unkept_services(workloads: Iterable[Obj]) -> None:
    """Report the services whose image or runtime cannot keep files. A Node does not show which runtimes are extra."""
    for workload in workloads:
        pod = workload["spec"]["template"]["spec"]
        runtime = pod.get("runtimeClassName")
        for container in pod["containers"]:
            name = container["name"]
            if is_host_image(container["image"]):
                report(f"warning: with the image `host`, service {name} {LOSS}; {ADVICE}")
            elif runtime:
                report(f"warning: if {runtime} is an extra runtime of the node, service {name} {LOSS}; {ADVICE}")
