"""A container's environment and command line: sources, references, `$(VAR)`. Pure; the caller fetches objects first."""

import base64
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass_kinds.rules import downward_values

REFERENCE = re.compile(r"\$\$|\$\(([^)]*)\)")
MAX_CHARACTERS = 16 << 20
"""Linux starts no program with more than 6 MiB of variables and arguments. Each `$(A)$(A)` doubles a value."""
ENTRY_CHARACTERS = 32
"""What a variable costs besides its text."""
FileKey = tuple[str, str, str]


class EnvError(Exception):
    """The environment cannot be built. Users see the message with CreateContainerConfigError."""


@dataclass(slots=True)
class _Budget:
    """How much more text references may produce."""

    characters: int = MAX_CHARACTERS

    def charged(self, text: str) -> str:
        self.characters -= len(text) + ENTRY_CHARACTERS
        if self.characters < 0:
            raise EnvError(
                f"the variables or arguments expand to more than {MAX_CHARACTERS >> 20} MiB; pass the data in a volume"
            )
        return text


@dataclass(frozen=True, slots=True)
class EnvContext:
    """What references resolve against. `objects` maps (kind, name) to the object, None when it does not exist."""

    pod: Obj
    objects: Mapping[tuple[str, str], Obj | None] = field(default_factory=dict)
    pod_ips: Sequence[str] = ()
    host_ips: Sequence[str] = ()
    allocatable: Mapping[str, str] = field(default_factory=dict)
    services: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[FileKey, str] = field(default_factory=dict)


def file_key(reference: Obj) -> FileKey:
    """Return the volume, the path and the key of a `fileKeyRef`."""
    return reference["volumeName"], reference["path"], reference["key"]


def _reference(entry: Obj, suffix: str) -> tuple[str, Obj]:
    """Return the kind and the content of an entry's `configMapSUFFIX` or `secretSUFFIX`.

    The content is empty without one.
    """
    found = entry.get(f"configMap{suffix}")
    return ("ConfigMap", found) if found else ("Secret", entry.get(f"secret{suffix}") or {})


def sources(container: Obj) -> list[tuple[str, str]]:
    """Return the kind and name of each object that must be fetched before `build_env`."""
    refs = [_reference(entry, "Ref") for entry in container.get("envFrom") or ()]
    refs += [_reference(entry.get("valueFrom") or {}, "KeyRef") for entry in container.get("env") or ()]
    return list(dict.fromkeys((kind, ref["name"]) for kind, ref in refs if ref))


def build_env(container: Obj, context: EnvContext) -> dict[str, str]:
    """Build the environment: `envFrom` in order, then `env`, whose entries may refer to earlier ones.

    The Services' variables are included. The container's own variables override them. Raises EnvError.
    """
    budget = _Budget()
    env = dict(context.services)
    for entry in container.get("envFrom") or ():
        env.update((budget.charged(name), budget.charged(value)) for name, value in _from_all_keys(entry, context))
    for entry in container.get("env") or ():
        if not entry.get("valueFrom"):
            env[entry["name"]] = _expand(entry.get("value") or "", env, budget)
        else:
            value = _value_from(entry["valueFrom"], container, context)
            if value is not None:
                env[entry["name"]] = budget.charged(value)
    return env


def _data(kind: str, ref: Obj, context: EnvContext) -> dict[str, str]:
    """Return the data of a referenced object; empty if it is optional and missing. Raises EnvError."""
    obj = context.objects.get((kind, ref["name"]))
    if obj is None and not ref.get("optional"):
        raise EnvError(f'{kind.lower()} "{ref["name"]}" not found')
    return (obj or {}).get("data") or {}


def _decoded(kind: str, value: str) -> str:
    return value if kind == "ConfigMap" else base64.b64decode(value).decode("utf-8", "surrogateescape")


def _from_all_keys(entry: Obj, context: EnvContext) -> Iterator[tuple[str, str]]:
    kind, ref = _reference(entry, "Ref")
    prefix = entry.get("prefix") or ""
    for key, value in _data(kind, ref, context).items() if ref else ():
        yield prefix + key, _decoded(kind, value)


def _value_from(origin: Obj, container: Obj, context: EnvContext) -> str | None:
    if origin.get("fieldRef"):
        return _field(origin["fieldRef"]["fieldPath"], context)
    if origin.get("resourceFieldRef"):
        return _resource(origin["resourceFieldRef"], container, context)
    if origin.get("fileKeyRef"):
        return context.files.get(file_key(origin["fileKeyRef"]))
    kind, ref = _reference(origin, "KeyRef")
    value = _data(kind, ref, context).get(ref["key"])
    if value is None and not ref.get("optional"):
        namespace = context.pod["metadata"]["namespace"]
        raise EnvError(f"couldn't find key {ref['key']} in {kind} {namespace}/{ref['name']}")
    return None if value is None else _decoded(kind, value)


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
    """Replace `$(NAME)` by its value; unknown names stay as they are and `$$` gives `$`. Raises EnvError."""
    return _expand(text, env, _Budget())


def expand_all(words: Iterable[str], env: Mapping[str, str]) -> list[str]:
    """Expand the words of a command line, which share one limit. Raises EnvError."""
    budget = _Budget()
    return [_expand(word, env, budget) for word in words]


def _expand(text: str, env: Mapping[str, str], budget: _Budget) -> str:
    def replacement(found: re.Match[str]) -> str:
        return "$" if found[1] is None else budget.charged(env.get(found[1], found[0]))

    end = text.rfind(")") + 1  # beyond it, each "$(" would make the pattern scan the rest of the text
    return REFERENCE.sub(replacement, text[:end]) + text[end:].replace("$$", "$")
