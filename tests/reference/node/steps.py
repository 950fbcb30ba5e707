"""Runs scenarios on a node.

Two correct nodes pass through different intermediate states, so the states that they settle in are compared. A step first
waits for its condition. It then observes until the result equals the recorded one, and reports a difference only if that
does not happen within `settle_seconds`. A recording has nothing to wait for: it takes the result that has stopped changing.
"""

import asyncio
import json
import re
from contextlib import suppress

from tests.reference.node import known, observations, scenarios
from tests.reference.node.namespace import POLL_SECONDS, Namespace, StepError
from tests.reference.node.scenarios import NODE, POD
from windlass.client.kubeconfig import load_kubeconfig
from windlass.errors import ApiError

STEP_SECONDS = 150
QUIET_SECONDS = 4
FAILED = "failed"
"""The key of the observation that replaces all further ones when a step cannot be completed."""
BARRIER = scenarios.pod("barrier", {"main": "exit", "spec": {"nodeName": NODE, "nodeSelector": {"label": "missing"}}})


async def run_all(kubeconfig, node, selected, recorded, *, jobs, settle_seconds):
    """Return the observations of each scenario by name. Those that are not in `recorded` are recorded."""
    transport, turns = load_kubeconfig(kubeconfig), asyncio.Semaphore(jobs)

    async def run(scenario):
        async with turns, Namespace(transport).watched() as namespace:
            return await Steps(namespace, node, scenario, recorded.get(scenario.name), settle_seconds).run()

    try:
        async with asyncio.TaskGroup() as tasks:
            running = {scenario.name: tasks.create_task(run(scenario)) for scenario in selected}
    finally:
        await transport.close()
    return {name: task.result() for name, task in running.items()}


async def features(kubeconfig):
    """Return the names of the features that the node reports for its default handler."""
    transport = load_kubeconfig(kubeconfig)
    try:
        status = (await Namespace(transport).call("GET", f"/api/v1/nodes/{NODE}"))["status"]
    finally:
        await transport.close()
    default = next((one["features"] for one in status.get("runtimeHandlers", ()) if not one.get("name")), {})
    return {name for name, is_supported in (default | status.get("features", {})).items() if is_supported}


def stable_differences(scenario, expected, actual):
    """Return the differences between two results, except those that the real node has from itself."""
    if FAILED in actual:
        expected = {label: one for label, one in expected.items() if label in actual}
    found = observations.differences(expected, actual)
    return [line for line in found if not any(re.search(pattern, line) for pattern in scenario.unstable)]


class Steps:
    """A step is {METHOD: ARGUMENT}. What the method returns is compared, and after the last step the pod's events."""

    def __init__(self, namespace, node, scenario, expected, settle_seconds):
        self._namespace, self._node, self._scenario, self._expected = namespace, node, scenario, expected
        self._settle_seconds = settle_seconds
        self._label = "create"

    async def run(self):
        results = {}
        try:
            for manifest in self._scenario.objects:
                await self._namespace.create(manifest)
            for number, step in enumerate([*self._scenario.steps, {"events": None}], start=1):
                [(verb, argument)] = step.items()
                self._label = f"{number} {verb}"
                async with asyncio.timeout(STEP_SECONDS):
                    if (result := await getattr(self, verb)(argument)) is not None:
                        results[self._label] = self._namespace.anonymous(result)
        except (StepError, ApiError, TimeoutError) as error:
            pod = self._namespace.pods.get(POD)
            results[FAILED] = f"{self._label}: {error!r}; the pod is {pod and sorted(observations.facts(pod))}"
        await self._namespace.call("DELETE", "pods", gracePeriodSeconds=1)
        await self._namespace.call("DELETE", "services")
        return results

    async def _settled(self, observe):
        """Return the last result of `observe`, which returns None once the state of interest is over."""
        clock, last, deadline = asyncio.get_running_loop().time, None, None
        while (found := await observe()) is not None:
            if self._expected is None:
                deadline = deadline if found == last else clock() + QUIET_SECONDS
            elif self._is_expected(found):
                return found
            last, deadline = found, deadline or clock() + self._settle_seconds
            if clock() > deadline:
                break
            await asyncio.sleep(POLL_SECONDS)
        return last

    def _is_expected(self, found):
        expected, actual = self._expected.get(self._label), self._namespace.anonymous(found)
        lines = stable_differences(self._scenario, {self._label: expected}, {self._label: actual})
        return all(known.explanation(self._node, self._scenario.name, line) for line in lines)

    async def _poll(self, condition):
        while not (result := await condition()):
            await asyncio.sleep(POLL_SECONDS)
        return result

    # Steps that wait.

    async def wait(self, condition):
        """Wait for facts: see `Namespace.holds`."""
        await self._namespace.wait(condition)

    async def event(self, reason, pod=POD):
        async def has_occurred():
            return any(one["reason"] == reason for one in await self._namespace.events(pod))

        await self._poll(has_occurred)

    async def printed(self, text):
        """Wait for a line in the log of `main`, or with `CONTAINER:LINE` of another container."""
        container, _, line = text.rpartition(":")

        async def is_printed():
            response = await self._namespace.send("GET", f"pods/{POD}/log", container=container or "main")
            return line.encode() in response.body.splitlines()

        await self._poll(is_printed)

    # Steps that act.

    async def create(self, objects):
        for manifest in scenarios.manifests(objects):
            await self._namespace.create(manifest)

    async def patch(self, patches):
        for path, patch in patches.items():
            await self._namespace.call("PATCH", path, patch)

    async def resize(self, resources):
        """Change containers' resources, by name. ALLOCATABLE stands for all of the node's CPU."""
        cpu = (await self._namespace.call("GET", f"/api/v1/nodes/{NODE}"))["status"]["allocatable"]["cpu"]
        resources = json.loads(json.dumps(resources).replace("ALLOCATABLE", cpu))
        containers = [{"name": name, "resources": values} for name, values in resources.items()]
        await self.patch({f"pods/{POD}/resize": {"spec": {"containers": containers}}})

    async def debug(self, fields):
        """Add the ephemeral container `debug`."""
        spec = {"ephemeralContainers": [scenarios.container("debug", fields)]}
        await self.patch({f"pods/{POD}/ephemeralcontainers": {"spec": spec}})

    async def delete(self, options):
        options = dict(options)
        await self._namespace.call("DELETE", f"pods/{options.pop('pod', POD)}", **options)

    async def evict(self, _):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": POD}}
        await self._namespace.call("POST", f"pods/{POD}/eviction", eviction)

    async def touch(self, text):
        """Create a file in /work, from `main` or with `CONTAINER:FILE` from another container, which may exit at once."""
        container, _, name = text.rpartition(":")
        await self.exec({"command": ["touch", f"/work/{name}"], "container": container or "main"})

    # Steps that observe.

    async def status(self, condition):
        async def observe():
            if not self._namespace.holds(condition):
                return None
            return observations.status_of(self._namespace.pods[POD], with_users=bool(self._scenario.needs))

        await self._namespace.wait(condition)
        return await self._settled(observe)

    async def events(self, _):
        async def observe():
            return observations.events_of(await self._namespace.events(POD))

        # A busy node writes its events late, but in order. So wait for the event of a pod that it rejects.
        await self._namespace.create(BARRIER)
        await self.event("NodeAffinity", "barrier")
        return await self._settled(observe)

    async def logs(self, query):
        async def observe():
            response = await self._namespace.send("GET", f"pods/{POD}/log", **{"container": "main", **query})
            return observations.lines_of(response.body) if response.status == 200 else response.status

        return await self._settled(observe)

    async def exec(self, options):
        """Run a script, or a `command` with the API's other parameters, a text for `stdin` and a terminal's `size`."""
        return await self._stream("exec", {"command": ["sh", "-c", options]} if isinstance(options, str) else options)

    async def attach(self, options):
        return await self._stream("attach", options)

    async def eventually(self, script):
        """Run a script until it succeeds, and observe its output."""

        async def succeeded():
            result = await self.exec(script)
            return result["result"] == "Success" and result

        return await self._settled(lambda: self._poll(succeeded))

    async def _stream(self, verb, options):
        with suppress(ApiError):
            return await self._namespace.stream(verb, **options)
        return {"stdout": [], "stderr": [], "result": "Failure"}
