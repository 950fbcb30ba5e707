"""ConfigMaps, Secrets and keys that a pod needs and that do not exist."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass_diagnosis.causes.settings import RESOURCES
from windlass_diagnosis.containers import Container
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import did_you_mean, listed

CREATION_SECONDS = 3.0
"""The object may come later in the same manifest, or from a controller, as kube-root-ca.crt does."""
WAITING_REASONS = ("ContainerCreating", "PodInitializing", "CreateContainerConfigError")


class Reference(NamedTuple):
    """A pod's use of a ConfigMap or Secret. `key` is '' if it takes all keys."""

    kind: str
    name: str
    key: str
    user: str


async def missing(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Return a problem for everything that is missing. The node reports only the first."""
    waiting = [container for container in containers if container.waiting_reason in WAITING_REASONS]
    if not waiting or cluster.age(pod) < CREATION_SECONDS:
        return []
    namespace = pod["metadata"]["namespace"]
    reports = [container.waiting_message for container in waiting]
    reports += [event.get("message", "") for event in await cluster.warnings(pod, "FailedMount")]
    problems = []
    for reference in references_of(pod):
        report = next((text for text in reports if _is_about(text, reference)), "")
        evidence = [f"{reference.user} needs it"]
        if report:
            evidence.append(f"pod {pod['metadata']['name']}: {report}")
        try:
            found = await cluster.get(RESOURCES[reference.kind], reference.name, namespace)
        except UnreadableError:  # the node's report is all that the caller may know
            if report:
                problems.append(_as_reported(reference, report, namespace, evidence))
            continue
        if found is None:
            evidence += await _namesakes(reference, cluster)
            problems.append(
                _missing_object(reference, namespace, evidence, await _names(reference, namespace, cluster))
            )
        elif reference.key and reference.key not in _keys(found):
            problems.append(
                _missing_key(reference, [*evidence, f"its keys: {listed(_keys(found)) or 'none'}"], _keys(found))
            )
    return problems


def references_of(pod: ObjView) -> Iterator[Reference]:
    """Yield the references that are not optional. Pure."""
    containers = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
    for container in containers:
        for source in container.get("envFrom") or ():
            user = f"envFrom of container {container['name']}"
            yield from _required("ConfigMap", source.get("configMapRef"), user)
            yield from _required("Secret", source.get("secretRef"), user)
        for variable in container.get("env") or ():
            source = variable.get("valueFrom") or {}
            user = f"variable {variable['name']} of container {container['name']}"
            yield from _required("ConfigMap", source.get("configMapKeyRef"), user)
            yield from _required("Secret", source.get("secretKeyRef"), user)
    mounted = {mount["name"] for container in containers for mount in container.get("volumeMounts") or ()}
    for volume in pod["spec"].get("volumes") or ():
        if volume["name"] not in mounted:
            continue
        projected = (volume.get("projected") or {}).get("sources") or ()
        for source in (volume, *projected):
            yield from _required("ConfigMap", source.get("configMap"), f"volume {volume['name']}")
            yield from _required("Secret", source.get("secret"), f"volume {volume['name']}")


def is_about_reference(report: str) -> bool:
    """Return whether a node's message is about a missing object or key, so that `missing` has the current state."""
    is_missing_object = ('configmap "' in report or 'secret "' in report) and '" not found' in report
    return is_missing_object or "couldn't find key" in report or "references non-existent" in report


def _required(kind: str, source: ObjView | None, user: str) -> Iterator[Reference]:
    if source and not source.get("optional"):
        keys = [item["key"] for item in source.get("items") or ()] or [source.get("key", "")]
        yield from (Reference(kind, source.get("name") or source.get("secretName", ""), key, user) for key in keys)


def _is_about(report: str, reference: Reference) -> bool:
    kind, name, key, user = reference
    if f'{kind.lower()} "{name}" not found' in report:
        return True
    in_variable = f"find key {key} in {kind} " in report and report.endswith(f"/{name}")
    in_volume = f'volume "{user.removeprefix("volume ")}"' in report and report.endswith(f" key: {key}")
    return in_variable or in_volume


def _keys(obj: ObjView) -> list[str]:
    return sorted([*(obj.get("data") or ()), *(obj.get("binaryData") or ())])


async def _names(reference: Reference, namespace: str, cluster: ClusterReader) -> list[str]:
    async def read() -> list[str]:
        objects = cluster.scan(RESOURCES[reference.kind], namespace, metadata_only=True)
        return [obj["metadata"]["name"] async for obj in objects]

    with suppress(UnreadableError):
        return await cluster.once(("names", reference.kind, namespace), read)
    return []


async def _namesakes(reference: Reference, cluster: ClusterReader) -> list[str]:
    """Return evidence that the object was created in another namespace."""

    async def read() -> list[str]:
        objects = cluster.scan(
            RESOURCES[reference.kind], metadata_only=True, field_selector=f"metadata.name={reference.name}"
        )
        return [obj["metadata"]["namespace"] async for obj in objects]

    with cluster.optional():
        namespaces = await cluster.once(("namesakes", reference.kind, reference.name), read)
        if namespaces:
            return [f"one of that name is in namespace {listed(namespaces)}, but a pod can use only those of its own"]
    return []


def _as_reported(reference: Reference, report: str, namespace: str, evidence: Sequence[str]) -> Problem:
    is_absent = report.endswith("not found")
    return _missing_object(reference, namespace, evidence, ()) if is_absent else _missing_key(reference, evidence, ())


def _missing_object(reference: Reference, namespace: str, evidence: Sequence[str], others: Sequence[str]) -> Problem:
    kind = reference.kind
    name = reference.name
    fix = (
        f"{did_you_mean(name, others)}Correct the name, or create the {kind} with `windlass apply`. "
        "The pod then starts by itself."
    )
    return Problem(f"Missing{kind}", f'{kind} "{name}" does not exist in namespace {namespace}.', fix, evidence)


def _missing_key(reference: Reference, evidence: Sequence[str], keys: Sequence[str]) -> Problem:
    kind, name, key, _ = reference
    fix = f"{did_you_mean(key, keys)}Correct the key, or add it to the {kind}. The pod then starts by itself."
    return Problem(f"Missing{kind}Key", f'{kind} "{name}" has no key "{key}".', fix, evidence)
