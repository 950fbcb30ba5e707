"""Convert the model to and from API objects. Unknown fields are ignored: machines may run different releases."""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from enum import StrEnum
from typing import Any, get_args, get_origin

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass_cluster.rollouts.model import File, Report, Rollout

GROUP = "cluster.windlass.dev"
ROLLOUTS = Resource(GROUP, "v1", "machinerollouts", namespaced=False)
REPORTS = Resource(GROUP, "v1", "machinereports", namespaced=False)
CHUNKS = Resource(GROUP, "v1", "filechunks", namespaced=False)
NAME = "cluster"
"""The name of the only MachineRollout."""
CHUNK_BYTES = 512 << 10
"""In base64, a chunk must fit into one value of the store."""


def encode(value: Any) -> Any:
    """Return a value of the model as JSON."""
    if is_dataclass(value):
        return {_camel_case(field.name): encode(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, Mapping):
        return {key: encode(item) for key, item in value.items()}
    if isinstance(value, tuple | list):
        return [encode(item) for item in value]
    return value.value if isinstance(value, StrEnum) else value


def decode[T](kind: type[T], raw: Any) -> T:
    """Return what `encode` was given."""
    decoded: T = _decode(kind, raw)
    return decoded


def _decode(kind: Any, raw: Any) -> Any:
    if get_origin(kind) is tuple:
        return tuple(_decode(get_args(kind)[0], item) for item in raw)
    if get_origin(kind) is Mapping:
        return {key: _decode(get_args(kind)[1], item) for key, item in raw.items()}
    if isinstance(kind, type) and is_dataclass(kind):
        given = [(field, raw.get(_camel_case(field.name))) for field in fields(kind)]
        return kind(**{field.name: _decode(field.type, value) for field, value in given if value is not None})
    return raw if kind is Any else kind(raw)


def _camel_case(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(word.title() for word in others)


def rollout_of(obj: Obj) -> Rollout:
    """Return the rollout in an object. Without an object, the cluster has no plugins."""
    return decode(Rollout, obj.get("spec", {}))


def rollout_object(rollout: Rollout, stored: Obj) -> Obj:
    """Return the object that replaces `stored` unless that has changed, or the first one if `stored` is empty."""
    metadata = {key: value for key, value in stored.get("metadata", {"name": NAME}).items() if key != "managedFields"}
    return {"apiVersion": ROLLOUTS.api_version, "kind": "MachineRollout", "metadata": metadata, "spec": encode(rollout)}


def report_of(obj: Obj) -> Report:
    """Return the report in an object. Access is granted by the object's name, so only that name counts."""
    return decode(Report, {**obj.get("spec", {}), "name": obj["metadata"]["name"]})


def report_object(report: Report) -> Obj:
    """Return a report's object."""
    spec = encode(report)
    metadata = {"name": spec.pop("name")}
    return {"apiVersion": REPORTS.api_version, "kind": "MachineReport", "metadata": metadata, "spec": spec}


def chunk_names(file: File) -> list[str]:
    """Return the names of the FileChunks that hold a file, in order. A file with a URL has none."""
    offsets = () if file.url else range(0, file.size, CHUNK_BYTES)
    return [f"{file.sha256}-{index}" for index, _ in enumerate(offsets)]
