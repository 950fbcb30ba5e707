"""The test cluster's operations on objects, by kubectl's resource names. They run in the cluster's event loop."""

import asyncio
import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import aclosing
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from windlass.apimachinery.meta import is_condition_true
from windlass.apimachinery.parsing.manifests import split_manifests
from windlass.apimachinery.parsing.yamlparse import Budget
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import CUSTOMRESOURCEDEFINITIONS
from windlass.client.client import Client
from windlass.client.discovery import DiscoveredResource, discover
from windlass.errors import AlreadyExistsError, NotFoundError
from windlass.testing.cluster.idle import SkippingClock
from windlass.testing.cluster.merging import patch_for

ESTABLISHED_SECONDS = 60.0
STEP_SECONDS = 0.5
"""How far a virtual clock advances between two polls."""
AnyResource = str | Resource[ObjView]
"""A resource, or a name such as `pods` or `deployments.apps`."""


class UnmetError(TimeoutError):
    """A wait timed out. `last` is the object's last state, or {} if it did not exist."""

    def __init__(self, message: str, last: Obj) -> None:
        super().__init__(message)
        self.last = last


@dataclass(frozen=True, slots=True)
class Expectation:
    """An object and the condition to wait for."""

    resource: AnyResource
    name: str
    namespace: str
    condition: Callable[[Obj], Any]

    @property
    def plural(self) -> str:
        """The resource's name."""
        return _name_of(self.resource)

    def is_met(self, obj: Obj) -> bool:
        """Return whether the condition is true. A missing field counts as false."""
        try:
            return bool(self.condition(obj))
        except KeyError, IndexError:
            return False

    def timeout_error(self, last: Obj, seconds: float) -> UnmetError:
        """Return the timeout error."""
        message = f"{self.plural} {self.namespace}/{self.name} did not meet the condition within {seconds:g} s"
        return UnmetError(message, last)


async def _find(client: Client, matches: Callable[[DiscoveredResource], bool], expected: str) -> Resource:
    found = next((served.resource for served in (await discover(client)).resources if matches(served)), None)
    if found is None:
        raise NotFoundError(f"the cluster does not serve {expected}")
    return found


def _name_of(resource: AnyResource) -> str:
    return resource if isinstance(resource, str) else resource.qualified


async def resource_of(client: Client, wanted: AnyResource) -> Resource:
    """Return a served resource. A name stands for its preferred version. Raises NotFoundError."""
    name = _name_of(wanted)
    found = await _find(client, lambda served: name in (served.resource.plural, served.resource.qualified), name)
    return found if isinstance(wanted, str) else Resource(*wanted)


def _namespace_for(resource: Resource, namespace: str) -> str:
    return namespace if resource.namespaced else ""


def objects_of(manifest: Mapping[str, Any] | str | Path) -> list[Mapping[str, Any]]:
    """Return the objects of a mapping, a YAML text or a file, with lists expanded.

    Raises BadRequestError and OSError.
    """
    if isinstance(manifest, Path):
        return [document.obj for document in split_manifests(manifest.read_bytes(), Budget(), str(manifest))]
    if isinstance(manifest, str):
        return [obj for document in yaml.safe_load_all(manifest) if document for obj in objects_of(document)]
    if "items" in manifest and manifest["kind"].endswith("List"):
        return [document.obj for document in split_manifests(json.dumps(manifest, default=str).encode(), Budget())]
    return [manifest] if manifest else []


async def apply_all(client: Client, manifests: Sequence[Mapping[str, Any]], last_applied: dict[str, Obj]) -> list[Obj]:
    """Create or patch each object, and wait for each CustomResourceDefinition to be established.

    `last_applied` has the previous manifests by UID, and is updated.
    """
    applied = []
    for manifest in manifests:
        applied.append(await _apply(client, dict(manifest), last_applied))
        last_applied[applied[-1]["metadata"]["uid"]] = deepcopy(dict(manifest))
        if manifest["kind"] == "CustomResourceDefinition":
            expected = Expectation(CUSTOMRESOURCEDEFINITIONS.plural, manifest["metadata"]["name"], "", _is_established)
            try:
                applied[-1] = await wait_watching(client, expected, ESTABLISHED_SECONDS)
            except UnmetError as error:
                raise TimeoutError(f"{error}: it is not Established: {error.last.get('status')}") from None
    return applied


def _is_established(definition: Obj) -> bool:
    return is_condition_true(definition["status"].get("conditions"), "Established")


async def _resource_of_kind(client: Client, api_version: str, kind: str) -> Resource:
    """Return a kind's resource in any served version. `discover` has only the preferred one. Raises NotFoundError."""
    group, _, version = api_version.rpartition("/")
    try:
        document = json.loads((await client.raw("GET", f"/apis/{api_version}" if group else f"/api/{version}")).body)
    except NotFoundError:
        document = {}
    for entry in document.get("resources") or ():
        if entry["kind"] == kind and "/" not in entry["name"]:
            return Resource(group, version, entry["name"], entry["namespaced"])
    raise NotFoundError(f"the cluster does not serve {api_version} {kind}")


async def _apply(client: Client, manifest: Obj, last_applied: Mapping[str, Obj]) -> Obj:
    version = manifest["apiVersion"]
    kind = manifest["kind"]
    resource = await _resource_of_kind(client, version, kind)
    metadata = manifest["metadata"]
    namespace = _namespace_for(resource, metadata.get("namespace") or "default")
    try:
        return await client.create(resource, manifest, namespace)
    except AlreadyExistsError:
        current = await client.get(resource, metadata["name"], namespace)
    previous = last_applied.get(current["metadata"]["uid"], {})
    changes = patch_for(previous, {**manifest, "metadata": {**metadata, "namespace": namespace}}, current)
    return await client.patch(resource, metadata["name"], changes, namespace)


async def patch(client: Client, plural: AnyResource, name: str, changes: Mapping[str, Any], namespace: str) -> Obj:
    """Change one object with a JSON merge patch. Raises NotFoundError."""
    resource = await resource_of(client, plural)
    return await client.patch(resource, name, changes, _namespace_for(resource, namespace))


async def get(client: Client, plural: AnyResource, name: str, namespace: str) -> Obj:
    """Return one object. Raises NotFoundError."""
    resource = await resource_of(client, plural)
    return await client.get(resource, name, _namespace_for(resource, namespace))


async def list_all(client: Client, plural: AnyResource, namespace: str, label_selector: str) -> list[Obj]:
    """Return the objects of a resource."""
    resource = await resource_of(client, plural)
    found = await client.list(resource, _namespace_for(resource, namespace), label_selector=label_selector)
    items: list[Obj] = found["items"]
    return items


async def delete(client: Client, plural: AnyResource, name: str, namespace: str) -> None:
    """Delete one object. Raises NotFoundError."""
    resource = await resource_of(client, plural)
    await client.delete(resource, name, _namespace_for(resource, namespace), propagation_policy="Background")


async def wait_watching(client: Client, expected: Expectation, seconds: float) -> Obj:
    """Watch until the condition is true. Raises TimeoutError."""
    last: Obj = {}
    try:
        async with asyncio.timeout(seconds):
            resource = await resource_of(client, expected.resource)
            namespace = _namespace_for(resource, expected.namespace)
            selector = f"metadata.name={expected.name}"
            found = await client.list(resource, namespace, field_selector=selector)
            last = next(iter(found["items"]), {})
            if expected.is_met(last):
                return last
            watch = client.watch(
                resource, namespace, field_selector=selector, resource_version=found["metadata"]["resourceVersion"]
            )
            async with aclosing(watch) as events:
                async for event in events:
                    if event.type == "BOOKMARK":
                        continue
                    last = {} if event.type == "DELETED" else event.object
                    if expected.is_met(last):
                        return last
    except TimeoutError:
        raise expected.timeout_error(last, seconds) from None
    raise expected.timeout_error(last, seconds)


async def wait_virtually(client: Client, expected: Expectation, clock: SkippingClock, seconds: float) -> Obj:
    """Poll until the condition is true, and advance the virtual clock between polls. Raises TimeoutError."""
    resource = await resource_of(client, expected.resource)
    end = clock.monotonic() + seconds
    last: Obj = {}
    while clock.monotonic() < end:
        try:
            last = await client.get(resource, expected.name, _namespace_for(resource, expected.namespace))
        except NotFoundError:
            last = {}
        if expected.is_met(last):
            return last
        await clock.skip_to_timer(end)
        await clock.advance(STEP_SECONDS)
    raise expected.timeout_error(last, seconds)
