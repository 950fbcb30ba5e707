"""Warnings about pod specs: ignored fields, deprecated fields and likely mistakes."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any

from windlass.apimachinery.quantity import parse_quantity
from windlass_kinds.addresses import address_warnings
from windlass_kinds.core.v1.pods.outline import cached_by_outline
from windlass_kinds.core.v1.pods.unsupported import IGNORED_FIELDS

STEP = re.compile(r"(?P<name>\w+)(?P<each>\[\*\])?")


@dataclass(slots=True)
class _Branch:
    """The table's entries below one field: the indexes of those that end here, and the child fields of the others."""

    lines: list[int] = field(default_factory=list)
    fields: dict[str, _Branch] = field(default_factory=dict)
    lists: dict[str, _Branch] = field(default_factory=dict)


def _build_tree() -> _Branch:
    root = _Branch()
    for place, entry in enumerate(IGNORED_FIELDS):
        branch = root
        for name, each in STEP.findall(entry.path):
            branch = (branch.lists if each else branch.fields).setdefault(name, _Branch())
        branch.lines.append(place)
    return root


_TREE = _build_tree()
"""The table as a tree, so that a pod is walked once and not once for each entry."""
RENAMED_NODE_LABELS = {
    "beta.kubernetes.io/arch": 'deprecated since v1.14; use "kubernetes.io/arch" instead',
    "beta.kubernetes.io/os": 'deprecated since v1.14; use "kubernetes.io/os" instead',
    "beta.kubernetes.io/instance-type": 'deprecated since v1.17; use "node.kubernetes.io/instance-type" instead',
    "failure-domain.beta.kubernetes.io/region": 'deprecated since v1.17; use "topology.kubernetes.io/region" instead',
    "failure-domain.beta.kubernetes.io/zone": 'deprecated since v1.17; use "topology.kubernetes.io/zone" instead',
}


@cached_by_outline
def pod_spec_warnings(spec: Mapping[str, Any], path: str) -> tuple[str, ...]:
    """Return the texts for Warning headers about a PodSpec; `path` is the spec's own."""
    return (
        *(text for _, text in sorted(_ignored_fields(spec, _TREE, path), key=itemgetter(0))),
        *_deprecated(spec, path),
        *_hidden(spec, path),
        *_fractional_bytes(spec, path),
        *_prefixed_capabilities(spec, path),
        *address_warnings(spec, "dnsConfig.nameservers", "hostAliases.ip", path=path),
    )


def _ignored_fields(value: Any, branch: _Branch, path: str) -> Iterator[tuple[int, str]]:
    """Yield a warning, with its entry's index in the table, for each ignored field that is set below a branch."""
    if value in ([], {}):
        return
    for line in branch.lines:
        if value not in IGNORED_FIELDS[line].harmless:
            yield line, f"{path}: accepted but ignored by this version of the {IGNORED_FIELDS[line].part}"
    for name, below in branch.fields.items():
        inner = value.get(name)
        if inner not in (None, {}):
            yield from _ignored_fields(inner, below, f"{path}.{name}")
    for name, below in branch.lists.items():
        for index, item in enumerate(value.get(name) or ()):
            yield from _ignored_fields(item, below, f"{path}.{name}[{index}]")


def _deprecated(spec: Mapping[str, Any], path: str) -> Iterator[str]:
    for key in spec.get("nodeSelector") or {}:
        if key in RENAMED_NODE_LABELS:
            yield f"{path}.nodeSelector[{key}]: {RENAMED_NODE_LABELS[key]}"
    for index, volume in enumerate(spec.get("volumes") or []):
        if volume.get("gitRepo") is not None:
            yield f"{path}.volumes[{index}].gitRepo: deprecated in v1.11"


def _containers(spec: Mapping[str, Any], path: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for group in ("containers", "initContainers"):
        for index, container in enumerate(spec.get(group) or []):
            yield f"{path}.{group}[{index}]", container


def _hidden(spec: Mapping[str, Any], path: str) -> Iterator[str]:
    for place, container in _containers(spec, path):
        seen: set[str] = set()
        for index, variable in enumerate(container.get("env") or []):
            name = variable.get("name") or ""
            if name in seen:
                yield (
                    f'{place}.env[{index}]: hides previous definition of "{name}", '
                    "which may be dropped when using apply"
                )
            seen.add(name)


def _fractional_bytes(spec: Mapping[str, Any], path: str) -> Iterator[str]:
    """Yield a warning for every amount such as `512m` of memory: half a byte, where `512Mi` was meant."""
    for place, container in _containers(spec, path):
        for part in ("requests", "limits"):
            amounts = (container.get("resources") or {}).get(part) or {}
            for name in ("memory", "ephemeral-storage"):
                if name in amounts and parse_quantity(amounts[name]) % 1:
                    yield (
                        f'{place}.resources.{part}[{name}]: fractional byte value "{amounts[name]}" is invalid, '
                        "must be an integer"
                    )


def _prefixed_capabilities(spec: Mapping[str, Any], path: str) -> Iterator[str]:
    """Yield a warning for every added name that the node ignores, as containerd does."""
    for place, container in _containers(spec, path):
        capabilities = (container.get("securityContext") or {}).get("capabilities") or {}
        for index, name in enumerate(capabilities.get("add") or ()):
            if (name or "").upper().startswith("CAP_"):
                yield f"{place}.securityContext.capabilities.add[{index}]: has no effect; remove the prefix CAP_"
