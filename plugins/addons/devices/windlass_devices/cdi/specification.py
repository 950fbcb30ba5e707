"""Parses one CDI specification, and accepts what the reference library accepts. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from marshmallow import Schema, ValidationError, fields, pre_load, validate

from windlass import Obj, WindlassError
from windlass.documents import parse_yaml

VERSIONS = ("0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "1.0.0", "1.1.0", "1.2.0")
STAGES = ("prestart", "createRuntime", "createContainer", "startContainer", "poststart", "poststop")
_KIND_PART = r"[A-Za-z](?:[\w.-]*[A-Za-z0-9])?"
_KIND = re.compile(rf"{_KIND_PART}/{_KIND_PART}\Z", re.ASCII)
_NAME = re.compile(r"[A-Za-z0-9](?:[\w.:-]*[A-Za-z0-9])?\Z", re.ASCII)
_ID = validate.Range(min=0, max=2**32 - 2)
_NOT_EMPTY = validate.Length(min=1)
_VARIABLE = validate.Regexp("[^=]+=", error="must be NAME=VALUE")


class SpecificationError(WindlassError):
    """A file is not a valid CDI specification."""


@dataclass(frozen=True, slots=True)
class Specification:
    """A file's devices by name. `edits` apply once if any of them is used. Edits have the field names of the file."""

    path: str
    kind: str
    devices: Mapping[str, Obj]
    edits: Obj


class _Text(fields.String):
    """A string, for which YAML may have a number or a Boolean, as in `name: 0`."""

    def _deserialize(self, value: Any, *arguments: Any, **options: Any) -> Any:
        return super()._deserialize(
            str(value).lower() if isinstance(value, int | float) else value, *arguments, **options
        )


class _Fields(Schema):
    """Rejects unknown fields, which may be edits of a later version.

    As in Go, case is ignored, and null is no field.
    """

    @pre_load
    def _normalize(self, data: Any, **_options: Any) -> Any:
        if not isinstance(data, dict):
            return data
        names = {name.lower(): name for name in self.fields}
        return {names.get(str(key).lower(), key): value for key, value in data.items() if value is not None}


def _list_of(**members: fields.Field[Any]) -> fields.List[Any]:
    return fields.List(fields.Nested(_Fields.from_dict(dict(members))))


_Edits = _Fields.from_dict(
    {
        "env": fields.List(_Text(validate=_VARIABLE)),
        "deviceNodes": _list_of(
            path=_Text(required=True, validate=_NOT_EMPTY),
            hostPath=_Text(),
            type=_Text(validate=validate.OneOf(("", "b", "c", "u", "p"))),
            major=fields.Integer(strict=True, validate=validate.Range(min=0, max=2**12 - 1)),
            minor=fields.Integer(strict=True, validate=validate.Range(min=0, max=2**20 - 1)),
            fileMode=fields.Integer(strict=True, validate=validate.Range(min=0)),
            permissions=_Text(validate=validate.Regexp(r"(none|[rwm]*)\Z", error="must consist of r, w and m")),
            uid=fields.Integer(strict=True, validate=_ID),
            gid=fields.Integer(strict=True, validate=_ID),
        ),
        "mounts": _list_of(
            hostPath=_Text(required=True, validate=_NOT_EMPTY),
            containerPath=_Text(required=True, validate=_NOT_EMPTY),
            options=fields.List(_Text()),
            type=_Text(),
        ),
        "hooks": _list_of(
            hookName=_Text(required=True, validate=validate.OneOf(STAGES)),
            path=_Text(required=True, validate=_NOT_EMPTY),
            args=fields.List(_Text()),
            env=fields.List(_Text(validate=_VARIABLE)),
            timeout=fields.Integer(strict=True, validate=validate.Range(min=0, max=2**31)),
        ),
        "additionalGids": fields.List(fields.Integer(strict=True, validate=_ID)),
        "intelRdt": fields.Dict(),
        "netDevices": fields.List(fields.Dict()),
        "deviceCgroupRules": fields.List(fields.Dict()),
    }
)
_SCHEMA = _Fields.from_dict(
    {
        "cdiVersion": _Text(required=True),
        "kind": _Text(required=True, validate=validate.Regexp(_KIND, error="must be VENDOR/CLASS")),
        "annotations": fields.Dict(),
        "devices": _list_of(
            name=_Text(required=True, validate=validate.Regexp(_NAME, error="is not a valid device name")),
            annotations=fields.Dict(),
            containerEdits=fields.Nested(_Edits, required=True),
        ),
        "containerEdits": fields.Nested(_Edits, load_default=dict),
    }
)()


def parse_specification(path: str, content: bytes) -> Specification:
    """Parse JSON or YAML. Raises SpecificationError, which names the file and the field."""
    try:
        document = _SCHEMA.load(parse_yaml(content).value)
        _check_version(document)
        return Specification(path, document["kind"], _devices(document), document["containerEdits"])
    except ValidationError as error:
        raise SpecificationError(f"{path}: {_first_problem(error.messages)}") from error
    except WindlassError as error:
        raise SpecificationError(f"{path}: {error}") from error


def _first_problem(messages: Any, keys: Sequence[str] = ()) -> str:
    if isinstance(messages, dict):
        key, inner = next(iter(messages.items()))
        return _first_problem(inner, keys if key == "_schema" else [*keys, str(key)])
    return f"{'.'.join(keys) or 'the document'}: {messages[0]}"


def _devices(document: Obj) -> dict[str, Obj]:
    devices = {}
    for device in document.get("devices", ()):
        name = device["name"]
        if name in devices:
            raise SpecificationError(f"the device {name} is defined twice")
        if not any(device["containerEdits"].values()) and "intelRdt" not in device["containerEdits"]:
            raise SpecificationError(f"the device {name} has no edits")
        devices[name] = device["containerEdits"]
    if not devices:
        raise SpecificationError("it has no devices")
    return devices


def _check_version(document: Obj) -> None:
    version = document["cdiVersion"].removeprefix("v")
    if version not in VERSIONS:
        raise SpecificationError(f"cdiVersion {version!r} is not between {VERSIONS[0]} and {VERSIONS[-1]}")
    for feature, introduced, is_used in _features(document):
        if is_used and VERSIONS.index(version) < VERSIONS.index(introduced):
            raise SpecificationError(f"{feature} needs cdiVersion {introduced} or later")


def _features(document: Obj) -> Iterator[tuple[str, str, Any]]:
    """Yield each feature of a later version, with that version and a value that is true if the document uses it."""
    devices = document.get("devices", ())
    yield "a dot in the class", "0.6.0", "." in document["kind"].partition("/")[2]
    yield "a name that starts with a digit", "0.5.0", any(device["name"][0].isdigit() for device in devices)
    for owner in (document, *devices):
        edits = owner["containerEdits"]
        yield "a mount's type", "0.4.0", any(mount.get("type") for mount in edits.get("mounts", ()))
        yield "a device node's hostPath", "0.5.0", any(node.get("hostPath") for node in edits.get("deviceNodes", ()))
        yield "annotations", "0.6.0", owner.get("annotations")
        yield "additionalGids", "0.7.0", edits.get("additionalGids")
        yield "intelRdt", "0.7.0", "intelRdt" in edits
        yield "netDevices", "1.1.0", edits.get("netDevices")
