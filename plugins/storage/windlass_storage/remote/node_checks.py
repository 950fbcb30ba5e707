"""Runs the steps of `windlass storage add` on the nodes.

A step is a holder pod, which needs no image, with an inline volume of the driver. The pod runs once the step has
succeeded. Otherwise its Event has the error.
"""

import asyncio
import secrets
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import EVENTS, NODES, PODS, SECRETS
from windlass.client import Client
from windlass.objects import is_condition_true, labels_of
from windlass.plugin.node_workers import holder_pod_spec
from windlass_storage.remote.share import DRIVER, PROVISIONER, SYSTEM, Share

LABEL = "windlass.dev/storage-check"
"""Selects the pods of one step."""
POLL_SECONDS = 0.25


async def nodes_to_check(client: Client, skipped: Collection[str]) -> list[str]:
    """Return the nodes' names. Raises WindlassError if one cannot run a check."""
    nodes = {node["metadata"]["name"]: node for node in (await client.list(NODES))["items"]}
    unknown = sorted(set(skipped) - nodes.keys())
    if unknown:
        raise WindlassError(f"--skip-node: there is no node {', '.join(unknown)}")
    names = sorted(nodes.keys() - set(skipped))
    if not names:
        raise WindlassError("there is no node from which to check the storage")
    failures = {}
    for name in names:
        if not is_condition_true(nodes[name].get("status", {}).get("conditions"), "Ready"):
            failures[name] = "it is not ready"
        elif PROVISIONER not in labels_of(nodes[name]):
            failures[name] = "it may not mount, or blocks the plugin windlass-storage-remote"
    _reject(failures)
    return names


def _reject(failures: Mapping[str, str]) -> None:
    if failures:
        lines = "".join(f"\n  {node}: {failure}" for node, failure in sorted(failures.items()))
        raise WindlassError(f"the check failed on these nodes; correct that, or leave one out with --skip-node:{lines}")


@dataclass(frozen=True, slots=True)
class NodeChecks:
    """The checks of one share. `secret` names the Secret with its credentials, if it has any."""

    client: Client
    share: Share
    secret: str
    timeout_seconds: float

    async def run(self, step: str, nodes: Sequence[str], *, with_trial: bool = False) -> None:
        """Perform a step on several nodes at once. Raises WindlassError with the error of each.

        The trial of all operations is no step of its own, which a node of the preceding release would reject.
        """
        attributes = {**self.share.parameters(), "check": step}
        if with_trial:
            attributes["trial"] = "true"
        run_id = secrets.token_hex(4)
        pods = {node: f"storage-check-{run_id}-{index}" for index, node in enumerate(nodes)}
        try:
            for node, name in pods.items():
                pod = {"metadata": {"name": name, "labels": {LABEL: run_id}}, "spec": self._spec(attributes, node)}
                await self.client.create(PODS, pod, SYSTEM)
            _reject(await self._failures(run_id, nodes))
        finally:
            for name in pods.values():
                with suppress(NotFoundError):
                    await self.client.delete(PODS, name, SYSTEM, grace_period_seconds=0)

    def _spec(self, attributes: Mapping[str, str], node: str) -> Obj:
        source: Obj = {"driver": DRIVER, "volumeAttributes": dict(attributes)}
        if self.secret:
            source["nodePublishSecretRef"] = {"name": self.secret}
        spec = holder_pod_spec("")
        return {
            **spec,
            "volumes": [{"name": spec["volumes"][0]["name"], "csi": source}],
            "nodeName": node,
            "tolerations": [{"operator": "Exists"}],
            "activeDeadlineSeconds": int(self.timeout_seconds) + 60,  # in case the command is killed
        }

    async def _failures(self, run_id: str, nodes: Sequence[str]) -> dict[str, str]:
        failures = dict.fromkeys(nodes, f"no result within {self.timeout_seconds:g} s")
        waiting = set(nodes)
        with suppress(TimeoutError):
            async with asyncio.timeout(self.timeout_seconds):
                while waiting:
                    await asyncio.sleep(POLL_SECONDS)
                    for node, error, is_final in await self._results(run_id):
                        failures[node] = error
                        if is_final:
                            waiting.discard(node)
        return {node: error for node, error in failures.items() if error}

    async def _results(self, run_id: str) -> list[tuple[str, str, bool]]:
        """Return the node, its error or '', and whether that is final, for each pod that has a result."""
        events = await self.client.list(EVENTS, SYSTEM, field_selector="reason=FailedMount")
        messages = {event["involvedObject"].get("uid"): event["message"] for event in events["items"]}
        results = []
        for pod in (await self.client.list(PODS, SYSTEM, label_selector=f"{LABEL}={run_id}"))["items"]:
            node = pod["spec"]["nodeName"]
            status = pod.get("status", {})
            message = messages.get(pod["metadata"]["uid"], "")
            if status.get("phase") == "Running":
                results.append((node, "", True))
            elif status.get("phase") == "Failed":
                results.append((node, f"it rejected the check's pod: {status.get('message')}", True))
            elif message:
                # An error that does not name the share is the agent's, and may pass.
                _, url, error = message.partition(f"{self.share.url}: ")
                results.append((node, url + error or message, bool(url)))
        return results


@asynccontextmanager
async def trial_secret(client: Client, credentials: Mapping[str, str]) -> AsyncIterator[str]:
    """Yield the name of a temporary Secret, or ''. Unchecked credentials must not reach the volumes that are in use."""
    if not credentials:
        yield ""
        return
    name = f"storage-check-{secrets.token_hex(4)}"
    await client.create(SECRETS, {"metadata": {"name": name}, "stringData": dict(credentials)}, SYSTEM)
    try:
        yield name
    finally:
        await client.delete(SECRETS, name, SYSTEM)
