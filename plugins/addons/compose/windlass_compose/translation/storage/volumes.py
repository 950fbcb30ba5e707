"""Named, anonymous and temporary volumes, and the claims behind them."""

import posixpath
import re
from collections.abc import Mapping

from windlass import Obj
from windlass.objects import from_bytes, int_value
from windlass_compose.markers import FILL_VOLUMES, VOLUME_LABEL
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.names import SUBDOMAIN, digest_of, object_name
from windlass_compose.translation.selinux import request_label

DEFAULT_SIZE = "1Gi"
"""The default StorageClass reserves this much, but does not limit a volume to it."""
_SIZE = re.compile(r"(\d{1,15})([kmg]?)b?", re.IGNORECASE)
_UNITS = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_DEFAULT_TMPFS_OPTIONS = ("", "rw", "exec", "mode=1777", "mode=777", "mode=0777")


def claim(project: Project, name: str, settings: Obj | None = None) -> Obj:
    """Add a claim to the project, and return the volume source that uses it. `settings` is a volume's `x-windlass`."""
    settings = settings or {}
    spec: Obj = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": settings.get("size", DEFAULT_SIZE)}},
    }
    if "storage_class" in settings:
        spec["storageClassName"] = settings["storage_class"]
    manifest = project.manifest("v1", "PersistentVolumeClaim", name, spec=spec)
    manifest["metadata"]["labels"] = {**project.labels, VOLUME_LABEL: "true"}
    project.claims.setdefault(name, manifest)
    return {"persistentVolumeClaim": {"claimName": name}}


def mount_volume(draft: Draft, use: Obj, owner: Draft) -> None:
    """Mount a named or anonymous volume. `owner` is the service that lists it, which differs with `volumes_from`."""
    key = use.get("source")
    # Compose keeps an anonymous volume when it recreates a container.
    source = _named(draft, key) if key else claim(draft.project, anonymous_claim_name(owner, use["target"]))
    options = use.get("volume") or {}
    read_only = bool(use.get("read_only"))
    mount = draft.mount(source, use["target"], read_only=read_only, sub_path=options.get("subpath", ""))
    if "hostPath" in source or (use.get("bind") or {}).get("selinux") == "Z":  # a claim is shared by default
        request_label(draft, use, mount)
    draft.writes |= not (read_only or "emptyDir" in source)
    if "persistentVolumeClaim" in source and not options.get("nocopy"):
        filled = {*draft.annotations.get(FILL_VOLUMES, "").split(), mount["name"]}
        draft.annotations[FILL_VOLUMES] = " ".join(sorted(filled))


def anonymous_claim_name(owner: Draft, target: str) -> str:
    """Return the claim of an anonymous volume. Each renewal adds a claim with a higher number, and keeps the earlier one."""
    survey, first = owner.project.survey, f"{owner.object_name}--{digest_of(posixpath.normpath(target))}"
    matches = (re.fullmatch(rf"{first}(?:-(\d+))?", name) for name in survey.deployed.claims)
    number = max((int(match[1] or 0) for match in matches if match), default=0) + (owner.name in survey.renewed)
    return f"{first}-{number}" if number else first


def _named(draft: Draft, key: str) -> Obj:
    project = draft.project
    definition = project.definition("volumes", key)
    if options := definition.get("driver_opts"):
        return _with_options(draft, key, options)
    name = claim_name(project, key)
    if definition.get("external"):
        return {"persistentVolumeClaim": {"claimName": name}}
    other = project.claimed_by.setdefault(name, key)
    if project.definition("volumes", other).get("name") != definition.get("name"):
        project.reject(f"volumes.{key}.name", f"it would share the claim {name} with volume {other}; rename one")
    settings = definition.get("x-windlass") or {}
    try:
        int_value(settings.get("size", DEFAULT_SIZE))
    except ValueError:
        project.reject(f"volumes.{key}.x-windlass.size", "use a quantity such as 10Gi")
    return claim(project, name, settings)


def claim_name(project: Project, key: str) -> str:
    """Return the name of the claim for a top-level volume."""
    definition = project.definition("volumes", key)
    name: str = definition.get("name") or key
    if definition.get("external"):
        return name if SUBDOMAIN.fullmatch(name) else object_name(name)
    return object_name(key if name == f"{project.model['name']}_{key}" else name)


def source_of_options(options: Mapping[str, str]) -> Obj | None:
    """Translate the options of Docker's driver `local`, which are those of mount(8), if they are for a bind or NFS."""
    flags, device = _flags(options), str(options.get("device", ""))
    if "bind" in flags and device.startswith("/"):
        return {"hostPath": {"path": posixpath.normpath(device), "type": "Directory"}}
    if options.get("type") in ("nfs", "nfs4") and flags.get("addr") and ":/" in device:
        return {"nfs": {"server": flags["addr"], "path": device[device.index(":/") + 1 :]}}
    return None


def _flags(options: Mapping[str, str]) -> dict[str, str]:
    return dict(flag.partition("=")[::2] for flag in str(options.get("o", "")).split(","))


def _with_options(draft: Draft, key: str, options: Obj) -> Obj:
    flags, where = _flags(options), f"volumes.{key}.driver_opts"
    if source := source_of_options(options):
        if "nfs" in source and (ignored := sorted(flags.keys() - {"addr", "rw"})):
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
    if size_bytes := int(draft.source.get("shm_size") or 0):
        draft.mount(memory(size_bytes), "/dev/shm")  # noqa: S108 - in the container


def _bytes(text: str) -> int:
    size = _SIZE.fullmatch(text)
    return int(size[1]) * _UNITS[size[2].lower()] if size else 0
