"""Named, anonymous and temporary volumes, and the claims behind them."""

import posixpath
import re
from collections.abc import Iterator, Mapping

from windlass import Obj
from windlass.objects import from_bytes, int_value
from windlass_compose.markers import FILL_VOLUMES, VOLUME_LABEL
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.selinux import request_label
from windlass_compose.translation.storage.identity import (
    anonymous_claim_name,
    claim_name,
    is_own,
    last_mounts,
    recorded_name,
    volume_name,
)
from windlass_compose.translation.storage.requests import request_anonymous, request_named
from windlass_compose.translation.storage.unrecorded import mounts_of

DEFAULT_SIZE = "1Gi"
"""The default StorageClass reserves this much, but does not limit a volume to it."""
_SIZE = re.compile(r"(\d{1,15})([kmg]?)b?", re.IGNORECASE)
_UNITS = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_DEFAULT_TMPFS_OPTIONS = ("", "rw", "exec", "mode=1777", "mode=777", "mode=0777")


def claim(project: Project, name: str, settings: Obj | None = None) -> Obj:
    """Add a claim to the project, and return the volume source that uses it. `settings` is a volume's `x-windlass`."""
    settings = settings or {}
    spec: Obj = {
        "accessModes": ["ReadWriteMany" if settings.get("shared") else "ReadWriteOnce"],
        "resources": {"requests": {"storage": settings.get("size", DEFAULT_SIZE)}},
    }
    if "storage_class" in settings:
        spec["storageClassName"] = settings["storage_class"]
    manifest = project.manifest("v1", "PersistentVolumeClaim", name, spec=spec)
    manifest["metadata"]["labels"] = {**project.labels, VOLUME_LABEL: "true"}
    project.claims.setdefault(name, manifest)
    return {"persistentVolumeClaim": {"claimName": name}}


def is_shared_claim(project: Project, name: str) -> bool:
    """Return whether the project declares that the pods of several nodes may write to a claim at once."""
    return name in project.claims and "ReadWriteMany" in project.claims[name]["spec"]["accessModes"]


def mount_volume(draft: Draft, use: Obj, owner: Draft) -> None:
    """Mount a named or anonymous volume. `owner` is the service that lists it, which differs with `volumes_from`."""
    key = use.get("source")
    source = _named(draft, key) if key else _anonymous(owner, use["target"])
    if key and "persistentVolumeClaim" in source:
        _warn_if_replaced(draft, key, use["target"])
    options = use.get("volume") or {}
    read_only = bool(use.get("read_only"))
    mount = draft.mount(source, use["target"], read_only=read_only, sub_path=options.get("subpath", ""))
    if "hostPath" in source or (use.get("bind") or {}).get("selinux") == "Z":  # a claim is shared by default
        request_label(draft, use, mount)
    is_shared = is_shared_claim(draft.project, source.get("persistentVolumeClaim", {}).get("claimName", ""))
    if not read_only and "emptyDir" not in source and not is_shared:
        draft.writes = True
    if "persistentVolumeClaim" in source and not options.get("nocopy"):
        filled = {*draft.annotations.get(FILL_VOLUMES, "").split(), mount["name"]}
        draft.annotations[FILL_VOLUMES] = " ".join(sorted(filled))


def _warn_if_replaced(draft: Draft, key: str, target: str) -> None:
    """Report where a service's data stays if it gets another volume, because an edited name looks like lost data."""
    project = draft.project
    mounted = set(_deployed_claims(draft, target)) or set(_claims_before_removal(draft, target))
    if claim_name(project, key) in mounted:
        return
    existing = project.facts.deployed.claims
    for name in sorted(mounted & existing.keys()):
        volume = recorded_name(existing[name])
        place = f"the volume {volume}" if volume else f"the claim {name}"
        draft.warn("volumes", f"{target} changes to the volume {volume_name(project, key)}; its data stays in {place}")


def _deployed_claims(draft: Draft, target: str) -> Iterator[str]:
    """Yield the claims that the deployed versions of a service mount at a path."""
    for mount, volume in mounts_of(draft.project.facts.deployed.workloads, draft.object_name):
        if mount["mountPath"] == target and "persistentVolumeClaim" in volume:
            yield volume["persistentVolumeClaim"]["claimName"]


def _claims_before_removal(draft: Draft, target: str) -> Iterator[str]:
    """Yield the claim that a service had at a path before `down` or `rm`."""
    for name, existing in draft.project.facts.deployed.claims.items():
        if f"{draft.object_name}:{target}" in last_mounts(existing) and is_own(draft.project, existing):
            yield name


def reject_windows_path(draft: Draft, path: str, *, has_options: bool = False) -> bool:
    """Reject a volume with a name of one letter, and return whether `path` is one."""
    if not re.match(r"[^\W\d_]:", path):
        return False
    advice = "give the volume a longer name"
    if not has_options:  # the long form below would drop them
        advice += f", or write `{{type: volume, source: {path[0]}, target: {path[2:]}}}`"
    draft.reject("volumes", f"Compose reads {path} as a path on a Windows drive; {advice}")
    return True


def _anonymous(owner: Draft, target: str) -> Obj:
    reject_windows_path(owner, target)
    # Compose keeps an anonymous volume when it recreates a container.
    name = anonymous_claim_name(owner, target)
    source = claim(owner.project, name)
    request_anonymous(owner.project, name)
    return source


def _named(draft: Draft, key: str) -> Obj:
    project = draft.project
    definition = project.definition("volumes", key)
    name = claim_name(project, key)
    existing = project.facts.deployed.claims.get(name)
    options = definition.get("driver_opts")
    if options:
        if existing is not None:
            project.warn(f"volumes.{key}.driver_opts", f"the volume's earlier data stays unused in the claim {name}")
        return _with_options(draft, key, options)
    if definition.get("external") or is_borrowed(project, key):
        return {"persistentVolumeClaim": {"claimName": name}}
    settings = definition.get("x-windlass") or {}
    try:
        int_value(settings.get("size", DEFAULT_SIZE))
    except ValueError:
        project.reject(f"volumes.{key}.x-windlass.size", "use a quantity such as 10Gi")
    if settings.get("shared") and "storage_class" not in settings:
        project.reject(f"volumes.{key}.x-windlass.shared", "also set `storage_class` to a class in remote storage")
    source = claim(project, name, settings)
    request_named(project, name, key)
    return source


def is_borrowed(project: Project, key: str) -> bool:
    """Return whether another project in the namespace has created the claim of a volume that both declare."""
    existing = project.facts.deployed.claims.get(claim_name(project, key))
    if existing is None or is_own(project, existing) or project.facts.is_take_over:
        return False
    return recorded_name(existing) == volume_name(project, key)


def source_of_options(options: Mapping[str, str]) -> Obj | None:
    """Translate the options of Docker's driver `local`, which are those of mount(8), if they are for a bind or NFS."""
    flags = _flags(options)
    device = str(options.get("device", ""))
    if "bind" in flags and device.startswith("/"):
        return {"hostPath": {"path": posixpath.normpath(device), "type": "Directory"}}
    if options.get("type") in ("nfs", "nfs4") and flags.get("addr") and ":/" in device:
        return {"nfs": {"server": flags["addr"], "path": device[device.index(":/") + 1 :]}}
    return None


def _flags(options: Mapping[str, str]) -> dict[str, str]:
    """Return the mount options in `o` by name."""
    entries = (flag.partition("=") for flag in str(options.get("o", "")).split(","))
    return {name: value for name, _, value in entries}


def _with_options(draft: Draft, key: str, options: Obj) -> Obj:
    flags = _flags(options)
    where = f"volumes.{key}.driver_opts"
    source = source_of_options(options)
    if source:
        ignored = sorted(flags.keys() - {"addr", "rw"})
        if ignored and "nfs" in source:
            draft.project.warn(where, f"the options {', '.join(ignored)} have no effect")
        return source
    if options.get("type") == "tmpfs":
        draft.project.warn(where, "each pod gets a tmpfs of its own")
        return memory(_bytes(flags.get("size", "")))
    draft.project.reject(where, "only bind, nfs and tmpfs are supported; create a claim, and set `external: true`")
    return {"emptyDir": {}}


def memory(size_bytes: int) -> Obj:
    """Return the source of a tmpfs. The size 0 is no limit."""
    limit = {"sizeLimit": from_bytes(size_bytes)} if size_bytes else {}
    return {"emptyDir": {"medium": "Memory", **limit}}


def add_tmpfs(draft: Draft) -> None:
    """Mount what the keys `tmpfs` and `shm_size` request."""
    for entry in draft.source.get("tmpfs") or ():
        target, _, text = entry.partition(":")
        size_bytes = 0
        for option in text.split(","):
            if option.startswith("size=") and _SIZE.fullmatch(option.removeprefix("size=")):
                size_bytes = _bytes(option.removeprefix("size="))
            elif option not in (*_DEFAULT_TMPFS_OPTIONS, "ro"):
                draft.warn("tmpfs", f"{option} has no effect: every user can write to {target}")
        draft.mount(memory(size_bytes), target, read_only="ro" in text.split(","))
    size_bytes = int(draft.source.get("shm_size") or 0)
    if size_bytes:
        draft.mount(memory(size_bytes), "/dev/shm")  # noqa: S108 - in the container


def _bytes(text: str) -> int:
    size = _SIZE.fullmatch(text)
    return int(size[1]) * _UNITS[size[2].lower()] if size else 0
