"""All mounts of a service."""

from collections.abc import Iterator

from windlass import Obj
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import TranslationError
from windlass_compose.translation.security import add_device
from windlass_compose.translation.storage.binds import add_secrets_and_configs, mount_bind
from windlass_compose.translation.storage.choice import pin_bound_volumes
from windlass_compose.translation.storage.spares import add_spares
from windlass_compose.translation.storage.volumes import add_tmpfs, memory, mount_volume

MAX_MOUNTS = 200


def add_mounts(draft: Draft) -> None:
    """Mount volumes, files and devices."""
    by_target = {use["target"]: (use, owner) for use, owner in _uses(draft, set())}
    others = sum(len(draft.source.get(key) or ()) for key in ("tmpfs", "secrets", "configs", "devices"))
    if len(by_target) + others > MAX_MOUNTS:
        raise TranslationError(
            f"services.{draft.name}: it has more than {MAX_MOUNTS} mounts; mount directories instead"
        )
    for use, owner in by_target.values():
        if use["type"] == "volume":
            mount_volume(draft, use, owner)
        elif use["type"] == "bind":
            mount_bind(draft, use)
        elif use["type"] == "tmpfs":
            size_bytes = int((use.get("tmpfs") or {}).get("size") or 0)
            draft.mount(memory(size_bytes), use["target"], read_only=bool(use.get("read_only")))
        else:
            draft.reject("volumes", f"the type {use['type']} is not supported; use volume, bind or tmpfs")
    pin_bound_volumes(draft)
    add_tmpfs(draft)
    add_secrets_and_configs(draft)
    for device in draft.source.get("devices") or ():
        add_device(draft, device)
    add_spares(draft)
    if draft.writes:
        draft.stops_first = True  # the old and the new pod must not write at the same time


def _uses(draft: Draft, visited: set[str]) -> Iterator[tuple[Obj, Draft]]:
    """Yield the entries of `volumes` with the service that lists each, those of `volumes_from` first."""
    visited.add(draft.name)
    for entry in draft.source.get("volumes_from") or ():
        draft.charge(entry)
        name, _, mode = entry.partition(":")
        if name not in draft.project.drafts:
            draft.reject("volumes_from", f"{entry} is not a service of the project; share a named volume instead")
        elif name not in visited:
            for use, owner in _uses(draft.project.drafts[name], visited):
                draft.charge(use)
                yield {**use, "read_only": use.get("read_only") or mode == "ro"}, owner
    for use in draft.source.get("volumes") or ():
        yield use, draft
