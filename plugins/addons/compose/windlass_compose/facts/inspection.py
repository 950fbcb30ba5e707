"""Has nodes pull images and describe them, through pods that run nothing. Any user who can deploy can create those."""

import asyncio
import json
import secrets
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass

from windlass import ApiError, Obj
from windlass.apis.resources import EVENTS, NODES, PODS
from windlass.client import Client
from windlass.objects import has_condition, is_terminal
from windlass.plugin.interfaces.pulls import INSPECT_COMMAND
from windlass_compose.markers import INSPECTION_LABEL
from windlass_compose.rollouts.pods import PULL_ERRORS, RESTRICTED, state_of, statuses_of

RESPONSE_SECONDS = 10.0
"""How long a node may take to start. The pull itself has the node's own limits."""
BUSY_SECONDS = 120.0
"""The same for a node that is Ready. It is only busy, or the scheduler is starting, as after a reboot."""
QUIET_SECONDS = 2.0
PROGRESS_SECONDS = 5.0
MIN_POLL_SECONDS = 0.05
MAX_POLL_SECONDS = 1.0
NOTHING = {"cpu": "0", "memory": "0"}
"""A quota rejects a pod that does not state its resources."""


@dataclass(frozen=True, slots=True)
class Inspection:
    """What a node has found out about an image.

    Without a `description`, `problem` is the reason. `has_failed` means that the image cannot be pulled.
    """

    node: str = ""
    id: str = ""
    description: Obj | None = None
    problem: str = ""
    has_failed: bool = False
    is_pulled: bool = False


def inspecting_spec(image: str, pull_policy: str, placement: Obj) -> Obj:
    """Return the spec of a pod that inspects one image. `placement` has its further fields."""
    container = {
        "name": "image",
        "image": image,
        "imagePullPolicy": pull_policy,
        "command": [INSPECT_COMMAND],
        "resources": {"requests": NOTHING, "limits": NOTHING},
        "securityContext": RESTRICTED,
    }
    return {"containers": [container], "restartPolicy": "Never", "automountServiceAccountToken": False, **placement}


async def inspect_images(
    client: Client, namespace: str, specs: Mapping[str, Obj], report: Callable[[str], None]
) -> dict[str, Inspection]:
    """Run a pod for each spec, and return the results under the same keys. The pods are deleted. Raises ApiError."""
    run = secrets.token_hex(4)
    keys = {f"inspect-image--{run}-{number}": key for number, key in enumerate(specs)}
    results: dict[str, Inspection] = {}

    async def create(name: str) -> None:
        metadata = {"name": name, "namespace": namespace, "labels": {INSPECTION_LABEL: run}}
        try:
            await client.create(
                PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": specs[keys[name]]}
            )
        except ApiError as error:
            results[name] = Inspection(problem=error.message)

    try:
        await asyncio.gather(*map(create, keys))
        results |= await _collect(client, namespace, run, keys.keys() - results.keys(), report)
    finally:
        with suppress(ApiError):
            await client.delete_collection(PODS, namespace, label_selector=f"{INSPECTION_LABEL}={run}")
    return {keys[name]: result for name, result in results.items()}


async def _collect(
    client: Client, namespace: str, run: str, names: set[str], report: Callable[[str], None]
) -> dict[str, Inspection]:
    results: dict[str, Inspection] = {}
    reported: set[str] = set()
    ready: set[str] | None = None
    started = time.monotonic()
    report_at = QUIET_SECONDS
    while names - results.keys():
        pending = sorted(names - results.keys())
        pause = (time.monotonic() - started) / 10  # the longer it takes, the less often the pods are listed
        await asyncio.sleep(min(max(pause, MIN_POLL_SECONDS), MAX_POLL_SECONDS))
        seconds = time.monotonic() - started
        listed = await client.list(PODS, namespace, label_selector=f"{INSPECTION_LABEL}={run}")
        pods = {pod["metadata"]["name"]: pod for pod in listed["items"]}
        if ready is None and seconds >= RESPONSE_SECONDS:
            ready = await _ready_nodes(client)
        for name in pending:
            pod = pods.get(name)
            result = result_of(pod, seconds, ready or ()) if pod else Inspection(problem="its pod was deleted")
            if result:
                results[name] = result
        if seconds >= report_at:
            report_at = seconds + PROGRESS_SECONDS
            for line in await _progress(client, namespace, names - results.keys()):
                if line not in reported:
                    reported.add(line)
                    report(line)
    return results


async def _ready_nodes(client: Client) -> set[str]:
    with suppress(ApiError):
        nodes = (await client.list(NODES))["items"]
        return {node["metadata"]["name"] for node in nodes if has_condition(node, "Ready")}
    return set()


async def _progress(client: Client, namespace: str, names: set[str]) -> list[str]:
    with suppress(ApiError):
        events = (await client.list(EVENTS, namespace, field_selector="reason=Pulling"))["items"]
        return [event["message"] for event in events if event["involvedObject"].get("name") in names]
    return []


def result_of(pod: Obj, seconds: float, ready_nodes: Collection[str] = ()) -> Inspection | None:
    """Return what an inspecting pod has found after some time, or None if it is worth waiting. Pure."""
    node = pod["spec"].get("nodeName", "")
    status = pod.get("status") or {}
    container = next(iter(statuses_of(pod)), {})
    state = state_of(container, "terminated") or state_of(container, "waiting")
    if state.get("reason") in PULL_ERRORS:
        return Inspection(node, problem=state.get("message") or state["reason"], has_failed=True)
    if state.get("exitCode") == 0 and state.get("message"):
        return Inspection(node, container["imageID"], json.loads(state["message"]), is_pulled=True)
    if is_terminal(pod) or (container and state.get("reason") != "ContainerCreating"):
        problem = status.get("message") or f"node {node} cannot inspect images"
        return Inspection(node, problem=problem, is_pulled=bool(container.get("imageID")))
    for condition in status.get("conditions") or ():
        if condition.get("reason") == "Unschedulable":
            return Inspection(problem=condition.get("message", "no node is available"))
    may_be_busy = node in ready_nodes if node else bool(ready_nodes)
    if not container and seconds >= (BUSY_SECONDS if may_be_busy else RESPONSE_SECONDS):
        return Inspection(node, problem=f"node {node} does not respond" if node else "no node was assigned")
    return None
