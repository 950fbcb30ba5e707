"""Decides when `logs --follow` ends: when a pod or a Job has finished. Other workloads can always get new pods."""

import asyncio

from windlass import ApiError, NotFoundError, Obj
from windlass.apimachinery.meta import is_condition_true
from windlass.client import Client
from windlass.commands import Target
from windlass_cli.logs.sources import Query
from windlass_cli.toolkit.pods import container_statuses

POLL_SECONDS = 1.0


async def until_finished(client: Client, target: Target | None, query: Query) -> None:
    """Return when the target's containers will write no more lines."""
    if target is None or target.kind.key not in ("pod", "job.batch"):
        await asyncio.Event().wait()
        return
    while True:
        try:
            if has_finished(await client.get(target.kind.resource, target.name, query.namespace), query):
                return
        except NotFoundError:
            return
        except ApiError as error:
            if error.code < 429:  # otherwise the server is unavailable, which the follower reports
                raise
        await asyncio.sleep(POLL_SECONDS)


def has_finished(obj: Obj, query: Query) -> bool:
    """Return whether a Job or a pod has finished, or the chosen init containers have."""
    status = obj.get("status", {})
    if obj["kind"] == "Job":
        return any(is_condition_true(status.get("conditions"), end) for end in ("Complete", "Failed"))
    if status.get("phase") in ("Succeeded", "Failed"):
        return True
    states = {entry["name"]: entry.get("state", {}) for entry in container_statuses(obj)}
    return all(_has_exited(obj, source.container, states.get(source.container, {})) for source in query.sources(obj))


def _has_exited(pod: Obj, container: str, state: Obj) -> bool:
    """Return whether a container has exited and will not be restarted."""
    if "terminated" not in state:
        return False
    spec = pod["spec"]
    policy = spec.get("restartPolicy", "Always")
    for declared in (*(spec.get("initContainers") or ()), *spec["containers"]):
        rules = declared.get("restartPolicyRules") or ()
        if any(declared["name"] == container or rule["action"] == "RestartAllContainers" for rule in rules):
            return False  # the pod's phase shows when it has finished
        if declared["name"] == container:
            is_init = declared not in spec["containers"]
            policy = declared.get("restartPolicy") or ("OnFailure" if is_init and policy == "Always" else policy)
    return bool(policy == "Never" or (policy == "OnFailure" and state["terminated"].get("exitCode") == 0))
