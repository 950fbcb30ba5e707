"""Runs the command in a pod's annotation `example.com/hourly` in its first container, every hour."""

import shlex
from contextlib import suppress

from windlass import DriverRegistration, NotFoundError, Obj, ObjView, RuntimeDriverError, hookimpl
from windlass.apis.resources import PODS
from windlass.objects import annotations_of
from windlass.plugin.node_workers import WorkerNode

ANNOTATION = "example.com/hourly"
INTERVAL_SECONDS = 3600
STRATEGIC = "application/strategic-merge-patch+json"


class Hourly:
    """A node worker."""

    def is_needed(self, pod: ObjView) -> bool:
        """Return whether a pod runs and has a command."""
        return ANNOTATION in annotations_of(pod) and pod.get("status", {}).get("phase") == "Running"

    async def run(self, node: WorkerNode) -> None:
        """Run the commands until no pod has one."""
        while pods := [pod for pod in node.pods() if self.is_needed(pod)]:
            for pod in pods:
                await report(node, pod, await run_command(node, pod))
            await node.clock.sleep(INTERVAL_SECONDS)


async def run_command(node: WorkerNode, pod: Obj) -> str:
    """Return the outcome. One pod's failure must not keep the others from their turn."""
    try:
        command = shlex.split(annotations_of(pod)[ANNOTATION])
        result = await node.exec(pod, pod["spec"]["containers"][0]["name"], command, timeout_seconds=600)
    except (RuntimeDriverError, ValueError) as error:
        return f"failed: {error}"
    return f"exited with code {result.exit_code}"


async def report(node: WorkerNode, pod: Obj, outcome: str) -> None:
    """Show the outcome as a condition: a node may change only the status of its pods."""
    patch = {"status": {"conditions": [{"type": ANNOTATION, "status": "True", "message": outcome}]}}
    name = pod["metadata"]["name"]
    namespace = pod["metadata"]["namespace"]
    with suppress(NotFoundError):
        await node.client.patch(PODS, name, patch, namespace, subresource="status", patch_type=STRATEGIC)


@hookimpl
def register_node_workers() -> list[DriverRegistration]:
    """Register the worker."""
    return [DriverRegistration("hourly", lambda _context: Hourly())]
