"""Keep a rollback from bringing back a Secret that has changed, which may have leaked. Pure.

Kustomize gives a generated Secret a new name for each change. The restored objects then get the present name.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.errors import ConflictError
from windlass_api.manifests import settings
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.results import Result
from windlass_api.manifests.surprises import keys_of

RESTORING = "--secrets (secrets=true) restores it"
_GENERATED = re.compile(r"(.+)-[245-9bcdfghkmt]{10}")


def successors(restored: Sequence[Result], later: Sequence[Result]) -> dict[Identity, Result]:
    """Return the latest version of each generated Secret that has one. `later` has the oldest first."""
    latest = {_series(result): result for result in later}
    wanted = {result.identity for result in restored}
    pairs = ((result, latest.get(_series(result))) for result in restored if _series(result))
    return {old.identity: new for old, new in pairs if new and new.identity not in wanted}


def _series(result: Result) -> tuple[str, str] | None:
    match = _GENERATED.fullmatch(result.manifest.name)
    return (result.namespace, match[1]) if match and result.identity.group_kind == "Secret" else None


def with_successors(restored: Sequence[Result], renamed: dict[Identity, Result]) -> list[Manifest]:
    """Return the manifests, with the successors in place of their Secrets and in each reference. Raises 409."""
    manifests = []
    for result in restored:
        successor = renamed.get(result.identity)
        names = {old.name: new.manifest.name for old, new in renamed.items() if old.namespace == result.namespace}
        if successor:
            check_keys(result, successor.manifest.obj)
            manifests.append(successor.manifest)
        else:
            manifests.append(
                replace(result.manifest, obj=_renamed(result.manifest.obj, names)) if names else result.manifest
            )
    return manifests


def _renamed(value: Any, names: dict[str, str]) -> Any:
    if isinstance(value, dict):
        return {key: _renamed(member, names) for key, member in value.items()}
    if isinstance(value, list):
        return [_renamed(item, names) for item in value]
    return names.get(value, value) if isinstance(value, str) else value


def has_changed(result: Result) -> bool:
    """Return whether the stored Secret has other values than the manifest, or cannot be read."""
    stored = result.before
    return stored is None or (bool(stored) and bool(settings.changed_keys(stored, result.manifest.obj)))


def check_keys(restored: Result, present: Obj) -> None:
    """Raise 409 if the restored pods would miss a key of a Secret that stays as it is."""
    missing = sorted(keys_of(restored.manifest.obj) - keys_of(present))
    if missing:
        raise ConflictError(
            f"nothing was changed, because {restored.label} no longer has the keys {', '.join(missing)} of that "
            f"release; add them to it first, or {RESTORING} whole"
        )
