"""The lifecycle of a pod that inspects its images. It has no sandbox, address or process, so it is quick.

Being a pod, it is authorized, admitted and scheduled as the workload would be, and pulls with the same credentials.
"""

from dataclasses import replace

import orjson

from windlass import Obj, RuntimeDriverError
from windlass.aio import every
from windlass.plugin.interfaces.pulls import INSPECT_COMMAND, ImageInspecting
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pod_fields import restart_policy
from windlass_hostagent.pods.plan import PodPlan
from windlass_hostagent.pods.sandboxless.holder import placeholder
from windlass_hostagent.pods.steps.images import ensure_image
from windlass_hostagent.pods.worker import PodWorker

REPORTED = ("Cmd", "ExposedPorts", "Healthcheck", "Shell", "Volumes")
"""Not `Env`, which may have passwords."""
MAX_MESSAGE_BYTES = 16 << 10


def is_inspection(pod: Obj) -> bool:
    """Return whether a pod only inspects its images."""
    commands = (container.get("command") for container in pod["spec"]["containers"])
    return [INSPECT_COMMAND] in commands and restart_policy(pod) == "Never"


class Inspector(PodWorker):
    """Reports each container as terminated, with its image's description or the pull's error as the message."""

    has_containers = False

    async def _sync(self) -> float | None:
        if self._state.is_deleted:
            return await self._ending.delete()
        if not self._outcome.must_finish(PodPlan()):
            self._reporter.announce()  # shows that the node is at work, if a pull is slow
            if not await self._interruption.unless_interrupted(self._inspect_all()):
                return 0.0
        return await self._ending.finish(PodPlan())

    async def _inspect_all(self) -> None:
        results: list[ContainerStatus] = []

        async def inspect(container: Obj) -> None:
            now = self._context.clock.now().timestamp()
            result = replace(placeholder(container, now), state=ContainerState.EXITED, finished_at=now)
            try:
                image_id, message = await self._describe(container)
                results.append(replace(result, image_id=image_id, message=message))
            except RuntimeDriverError as error:
                results.append(replace(result, exit_code=1, reason=error.reason, message=str(error)))

        await every(*map(inspect, self.pod["spec"]["containers"]))
        self._state.observed = self._state.observed._replace(containers=results)
        self._outcome.is_complete = True

    async def _describe(self, container: Obj) -> tuple[str, str]:
        """Return an image's id, and its description, which is empty if the runtime has none."""
        name, image = await ensure_image(self._context, self.pod, container, is_restart=False)
        runtime = self._context.runtime
        found = await runtime.inspect_image(name) if isinstance(runtime, ImageInspecting) else None
        message = b""
        if found is not None:
            config = {key: value for key, value in (found.get("Config") or {}).items() if key in REPORTED and value}
            message = orjson.dumps({"Config": config, "RepoDigests": found.get("RepoDigests") or []})
        return image.id if image else "", message.decode() if len(message) <= MAX_MESSAGE_BYTES else ""
