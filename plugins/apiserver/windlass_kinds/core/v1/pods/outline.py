"""A pod spec without the texts that no rule reads: images, commands, arguments and the values of variables.

The steps of a workflow, the jobs of a CI system and the revisions of a Deployment usually differ only in these texts.
They have one outline, which is checked once.
"""

from collections.abc import Callable, Mapping
from functools import wraps
from typing import Any, TypeVar

from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.types import Obj

PLACEHOLDER = "-"
Finding = TypeVar("Finding")
Check = Callable[[Mapping[str, Any], str], tuple[Finding, ...]]


def cached_by_outline[Finding](check: Check[Finding]) -> Check[Finding]:
    """Cache a pure check of a pod spec and its path. The check receives the outline, so it cannot read those texts."""
    cached = memoize_by_value(check)

    @wraps(check)
    def check_outline(spec: Mapping[str, Any], path: str) -> tuple[Finding, ...]:
        return cached(_outline(spec), path)

    return check_outline


def _outline(spec: Mapping[str, Any]) -> Obj:
    outline = dict(spec)
    for field in ("containers", "initContainers"):
        if containers := spec.get(field):
            outline[field] = [_container_outline(container) for container in containers]
    return outline


def _container_outline(container: Mapping[str, Any]) -> Obj:
    """Keep whether an image or a value is set, which rules do read."""
    outline = dict(container)
    outline.pop("command", None)
    outline.pop("args", None)
    if container.get("image"):
        outline["image"] = PLACEHOLDER
    if variables := container.get("env"):
        outline["env"] = [
            {**variable, "value": PLACEHOLDER} if variable.get("value") else variable for variable in variables
        ]
    return outline
