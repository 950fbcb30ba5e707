"""Failures between scheduling and a container's start: volumes, the pod's network, and the container's settings."""

import re
from collections.abc import Sequence

from windlass import Obj
from windlass.objects import get_condition
from windlass_diagnosis.checks import disks, volumes
from windlass_diagnosis.checks.references import is_about_reference
from windlass_diagnosis.checks.storage_fixes import storage_fix
from windlass_diagnosis.containers import Container
from windlass_diagnosis.problem import CERTAIN_SECONDS, CLUSTER_SECONDS, RETRY_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_diagnosis.wording import command

SETUP_SECONDS = 10.0
"""A first attempt often fails while a volume is being attached or the node's network comes up."""
STARTING = ("", "ContainerCreating", "PodInitializing")
FAILURES = ("FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox")
UNKNOWN_HANDLER = re.compile(r"does not serve the handler|no runtime for |unknown (or invalid )?runtime", re.IGNORECASE)
"""The words of the host agent, of containerd and of Docker."""
NO_CONTROLLER = re.compile(r"this node has no cgroup controller (?P<controller>\w+); (?P<remedy>.+)")


async def stuck(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Explain a pod that cannot start any of its containers. Only its events show why."""
    if cluster.age(pod) < SETUP_SECONDS:
        return []
    for event in await _failures(pod, containers, cluster):
        message = event.get("message", "")
        if volumes.NOT_GRANTED.match(message):
            return [await volumes.held_elsewhere(pod, message, cluster)]
        if not is_about_reference(message):
            return [_failed_step(pod, event["reason"], message)]
    return []


async def _failures(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Obj]:
    """Return the events of the failures that keep a pod from starting for the first time, or again."""
    if all(container.state("waiting") and container.waiting_reason in STARTING for container in containers):
        return await cluster.warnings(pod, *FAILURES)
    # After a reboot or a restore, the containers stay terminated until the pod is set up again.
    has_stopped = any(container.state("terminated") for container in containers)
    if not has_stopped or any(container.state("running") for container in containers):
        return []
    ready = get_condition(pod, "Ready") or {}
    unready_seconds = cluster.seconds_since(ready.get("lastTransitionTime"))
    if unready_seconds < SETUP_SECONDS:
        return []
    last_exit = max(container.last_exit.get("finishedAt") or "" for container in containers)
    # A lost container has no time of exit, and the first failure can precede the pod's new status.
    max_age_seconds = unready_seconds + SETUP_SECONDS
    return [
        event
        for event in await cluster.warnings(pod, *FAILURES)
        if time_of(event) > last_exit and cluster.seconds_since(time_of(event)) < max_age_seconds
    ]


def _failed_step(pod: Obj, reason: str, message: str) -> Problem:
    evidence = [f"pod {pod['metadata']['name']} on node {pod['spec']['nodeName']}: {message}"]
    if reason == "FailedCreatePodSandBox" and UNKNOWN_HANDLER.search(message):
        cause = f"The node does not have the runtime of its RuntimeClass {pod['spec'].get('runtimeClassName')}."
        fix = "Correct the class's `handler`, or add that runtime to the node."
        return Problem("UnknownRuntimeHandler", cause, fix, evidence)
    if reason == "FailedCreatePodSandBox" and (missing := NO_CONTROLLER.search(message)):
        cause = f"The node lacks the cgroup controller for the pod's {missing['controller']} limit."
        fix = f"On the node, {missing['remedy']}."
        return Problem("MissingCgroupController", cause, fix, evidence, grace_seconds=CERTAIN_SECONDS)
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
    if "persistentVolumeClaim" in volume:
        evidence.append(f"the volume uses the claim {volume['persistentVolumeClaim']['claimName']}")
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
        because, remedy = disks.split(message)
        cause = f"{container.title} waits, because {because.removesuffix('.')}."
        return [Problem("StartBlocked", cause, remedy or "It starts by itself once that is resolved.")]
    if "runAsNonRoot" in message or "non-root policy" in message:
        user = "names its user instead of giving a number" if "non-numeric" in message else "would run as root"
        cause = f"{container.title} has `runAsNonRoot`, but {user}."
        fix = "Set `securityContext.runAsUser` to a number other than 0, or give the image a numeric USER."
        return [Problem("RunsAsRoot", cause, fix, evidence, grace_seconds=CERTAIN_SECONDS)]
    fix = "Correct the setting that the node's message names. If it names none, run `windlass doctor` on the node."
    if message.startswith("environment variable key"):
        fix = "Write the key to that file, or make the `fileKeyRef` optional. An empty value counts as missing."
    return [Problem("ContainerNotCreated", f"{container.title} cannot be created.", fix, evidence)]
