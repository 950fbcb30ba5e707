"""A container's environment and command line: sources, references, `$(VAR)`. Pure; the caller fetches objects first."""

import base64
import re
from collections import ChainMap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass.rules import downward_values

REFERENCE = re.compile(r"\$\$|\$\(([^)]*)\)")


class EnvError(Exception):
    """The environment cannot be built. Users see the message with CreateContainerConfigError."""


@dataclass(frozen=True, slots=True)
class EnvContext:
    """What references resolve against. `objects` maps (kind, name) to the object, None when it does not exist."""

    pod: Obj
    objects: Mapping[tuple[str, str], Obj | None] = field(default_factory=dict)
    pod_ips: Sequence[str] = ()
    host_ips: Sequence[str] = ()
    allocatable: Mapping[str, str] = field(default_factory=dict)
    services: Mapping[str, str] = field(default_factory=dict)


def _reference(entry: Obj, suffix: str) -> tuple[str, Obj]:
    """Return the kind and the content of an entry's `configMapSUFFIX` or `secretSUFFIX`; the content is empty without one."""
    found = entry.get(f"configMap{suffix}")
    return ("ConfigMap", found) if found else ("Secret", entry.get(f"secret{suffix}") or {})


def sources(container: Obj) -> list[tuple[str, str]]:
    """Return the kind and name of each object that must be fetched before `build_env`."""
    refs = [_reference(entry, "Ref") for entry in container.get("envFrom") or ()]
    refs += [_reference(entry.get("valueFrom") or {}, "KeyRef") for entry in container.get("env") or ()]
    return list(dict.fromkeys((kind, ref["name"]) for kind, ref in refs if ref))


def build_env(container: Obj, context: EnvContext) -> dict[str, str]:
    """Build the environment: `envFrom` in order, then `env`, whose entries may refer to earlier ones.

    The Services' variables are included. The container's own variables override them.
    """
    env: dict[str, str] = {}
    for entry in container.get("envFrom") or ():
        env.update(_from_whole(entry, context))
    for entry in container.get("env") or ():
        value = _value_from(entry["valueFrom"], container, context) if entry.get("valueFrom") else None
        if value is None and not entry.get("valueFrom"):
            value = expand(entry.get("value") or "", ChainMap(env, dict(context.services)))
        if value is not None:
            env[entry["name"]] = value
    return {**context.services, **env}


def _data(kind: str, ref: Obj, context: EnvContext) -> dict[str, str]:
    """Return the data of a referenced object; empty if it is optional and missing. Raises EnvError."""
    obj = context.objects.get((kind, ref["name"]))
    if obj is None and not ref.get("optional"):
        raise EnvError(f'{kind.lower()} "{ref["name"]}" not found')
    data: dict[str, str] = (obj or {}).get("data") or {}
    if kind == "ConfigMap":
        return data
    return {key: base64.b64decode(value).decode("utf-8", "surrogateescape") for key, value in data.items()}


def _from_whole(entry: Obj, context: EnvContext) -> dict[str, str]:
    kind, ref = _reference(entry, "Ref")
    prefix = entry.get("prefix") or ""
    return {prefix + key: value for key, value in _data(kind, ref, context).items()} if ref else {}


def _value_from(origin: Obj, container: Obj, context: EnvContext) -> str | None:
    if origin.get("fieldRef"):
        return _field(origin["fieldRef"]["fieldPath"], context)
    if origin.get("resourceFieldRef"):
        return _resource(origin["resourceFieldRef"], container, context)
    kind, ref = _reference(origin, "KeyRef")
    value = _data(kind, ref, context).get(ref["key"])
    if value is None and not ref.get("optional"):
        namespace = context.pod["metadata"]["namespace"]
        raise EnvError(f"couldn't find key {ref['key']} in {kind} {namespace}/{ref['name']}")
    return value


def _field(path: str, context: EnvContext) -> str:
    try:
        return downward_values.field_value(path, context.pod, context.pod_ips, context.host_ips)
    except KeyError:
        raise EnvError(f"unsupported fieldPath: {path}") from None


def _resource(ref: Obj, container: Obj, context: EnvContext) -> str:
    try:
        return downward_values.resource_value(ref, context.pod, container, context.allocatable)
    except KeyError as error:
        raise EnvError(f"container {error.args[0]} not found") from None


def expand(text: str, env: Mapping[str, str]) -> str:
    """Replace `$(NAME)` by its value; unknown names stay as they are and `$$` gives `$`."""
    end = text.rfind(")") + 1  # beyond it, each "$(" would make the pattern scan the rest of the text
    expanded = REFERENCE.sub(lambda found: "$" if found[1] is None else env.get(found[1], found[0]), text[:end])
    return expanded + text[end:].replace("$$", "$")
