"""Failures between scheduling and a container's start: volumes, the pod's network, and the container's settings."""

from collections.abc import Sequence

from windlass import Obj
from windlass_diagnosis.checks import volumes
from windlass_diagnosis.checks.references import is_about_reference
from windlass_diagnosis.checks.storage_fixes import storage_fix
from windlass_diagnosis.containers import Container
from windlass_diagnosis.problem import CERTAIN_SECONDS, CLUSTER_SECONDS, RETRY_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import command

SETUP_SECONDS = 10.0
"""A first attempt often fails while a volume is being attached or the node's network comes up."""
STARTING = ("", "ContainerCreating", "PodInitializing")


async def stuck(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Explain a pod that has got to none of its containers. Only its events show why."""
    is_waiting = all(container.state("waiting") and container.waiting_reason in STARTING for container in containers)
    if not is_waiting or cluster.age(pod) < SETUP_SECONDS:
        return []
    for event in await cluster.warnings(pod, "FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox"):
        message = event.get("message", "")
        if volumes.NOT_GRANTED.match(message):
            return [await volumes.held_elsewhere(pod, message, cluster)]
        if not is_about_reference(message):
            return [_failed_step(pod, event["reason"], message)]
    return []


def _failed_step(pod: Obj, reason: str, message: str) -> Problem:
    evidence = [f"pod {pod['metadata']['name']} on node {pod['spec']['nodeName']}: {message}"]
    if reason == "FailedCreatePodSandBox":
        fix = "Run `windlass doctor` on that node, and read `logs/hostagent.log` in its data directory."
        cause = "The node cannot set up the pod's sandbox or network."
        return Problem("SandboxFailed", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)
    declared = pod["spec"].get("volumes") or ()
    volume: Obj = next((entry for entry in declared if f'volume "{entry["name"]}"' in message), {})
    cause = f"Volume {volume['name']} cannot be mounted." if volume else "A volume cannot be mounted."
    if "hostPath" in volume and "was lost with its machine" in message:
        cause = f"The host path {volume['hostPath']['path']} was lost with its machine, and was in no backup."
        fix = f'Put the files there on node "{pod["spec"]["nodeName"]}". To start without them, create an empty one.'
        return Problem("HostPathLost", cause, fix, evidence, grace_seconds=RETRY_SECONDS)
    if "hostPath" in volume:
        fix = f"Create {volume['hostPath']['path']} on the node, or correct the volume's `path` and `type`."
        return Problem("MountFailed", cause, fix, evidence, grace_seconds=RETRY_SECONDS)
    remedy = storage_fix(message, "Correct the volume, or make its storage available on that node.")
    fix = f"{remedy} {command('describe', pod)} shows all attempts."
    return Problem("MountFailed", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)


def not_created(container: Container) -> list[Problem]:
    """Explain a container that the node has rejected or could not create. Pure."""
    message = container.waiting_message
    evidence = [container.waiting_line]
    if container.waiting_reason in STARTING or is_about_reference(message):
        return []
    if container.waiting_reason == "StartBlocked":
        cause = f"{container.title} waits, because {message}."
        return [Problem("StartBlocked", cause, "It starts by itself once that is resolved.")]
    if "runAsNonRoot" in message or "non-root policy" in message:
        user = "names its user instead of giving a number" if "non-numeric" in message else "would run as root"
        cause = f"{container.title} has `runAsNonRoot`, but {user}."
        fix = "Set `securityContext.runAsUser` to a number other than 0, or give the image a numeric USER."
        return [Problem("RunsAsRoot", cause, fix, evidence, grace_seconds=CERTAIN_SECONDS)]
    fix = "Correct the setting that the node's message names. If it names none, run `windlass doctor` on the node."
    if message.startswith("environment variable key"):
        fix = "Write the key to that file, or make the `fileKeyRef` optional. An empty value counts as missing."
    return [Problem("ContainerNotCreated", f"{container.title} cannot be created.", fix, evidence)]
