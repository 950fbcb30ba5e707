"""Bind mounts. The project's directory is on the user's machine, and any other path is on a node.

A project path with files is copied, and mounted read-only so that a write fails instead of being lost. One without files
is a place for data, and becomes a directory in one claim of the project. There, nested paths stay nested.
"""

import posixpath
from pathlib import PurePosixPath

from windlass import Obj
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import LocalReader
from windlass_compose.translation.storage.files import MAX_BYTES, NEEDS_CLI, TOO_LARGE, mount_copy
from windlass_compose.translation.storage.volumes import claim

PROJECT_CLAIM = "project--files"
PLACEHOLDERS = (".gitkeep", ".gitignore", ".keep")
SYSTEM_PATHS = ("/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/etc/localtime", "/etc/timezone")
"""Every node has its own, and they store no data."""
PROPAGATIONS = {
    "slave": "HostToContainer",
    "rslave": "HostToContainer",
    "shared": "Bidirectional",
    "rshared": "Bidirectional",
}


def is_system_path(path: str) -> bool:
    """Return whether a host path means the same on every node."""
    return any(map(PurePosixPath(path).is_relative_to, SYSTEM_PATHS))


def mount_bind(draft: Draft, use: Obj) -> None:
    """Mount a path of the project or of the node."""
    path, local = PurePosixPath(posixpath.normpath(use["source"])), draft.project.local
    is_forced = (use.get("x-windlass") or {}).get("host_path")
    if not path.is_absolute():
        draft.reject("volumes", f"{use['source']}: {NEEDS_CLI}")
    elif local and local.directory != "/" and path.is_relative_to(local.directory) and not is_forced:
        _mount_project_path(draft, use, path.relative_to(local.directory), local)
    else:
        _mount_host_path(draft, use, str(path))


def _mount_project_path(draft: Draft, use: Obj, relative: PurePosixPath, local: LocalReader) -> None:
    shown, read_only = f"./{relative}".removesuffix("/."), bool(use.get("read_only"))
    alternative = "put it into the image, use a named volume, or set `x-windlass: {host_path: true}` on the mount"
    try:
        tree = local.read(use["source"], MAX_BYTES)
    except OSError as error:
        draft.reject("volumes", f"cannot copy {shown}: {error.strerror or error}; {alternative}")
        return
    if tree is None and (use.get("bind") or {}).get("create_host_path") is False:
        draft.reject("volumes", f"{shown} does not exist; create it")
    elif tree is not None and tree.is_too_large:
        draft.reject("volumes", f"cannot copy {shown}: {TOO_LARGE}; {alternative}")
    elif tree is not None and any(file.name not in PLACEHOLDERS for file in tree.files):
        mount_copy(draft, "volumes", tree, use["target"])
        if not read_only:
            draft.warn("volumes", f"{shown} is a read-only copy; add `:ro`, or use a named volume if it is written")
    else:
        sub_path = "/".join(relative.parts)
        draft.mount(claim(draft.project, PROJECT_CLAIM), use["target"], read_only=read_only, sub_path=sub_path)
        draft.writes |= not read_only
        draft.warn("volumes", f"{shown} has no files here, so it is a directory in the claim {PROJECT_CLAIM}")


def _mount_host_path(draft: Draft, use: Obj, path: str) -> None:
    options, read_only = use.get("bind") or {}, bool(use.get("read_only"))
    mount = draft.mount({"hostPath": {"path": path}}, use["target"], read_only=read_only)
    draft.writes |= not (read_only or is_system_path(path))
    if options.get("create_host_path") is False:
        draft.warn("volumes", f"if {path} is missing on the node, it is created")
    if path.endswith(("docker.sock", "podman.sock")):
        draft.warn("volumes", f"{path} is that of the node, and does not show this project's containers as Compose's")
    if propagation := PROPAGATIONS.get(options.get("propagation", "")):
        mount["mountPropagation"] = propagation
        if propagation == "Bidirectional" and not draft.source.get("privileged"):
            draft.reject("volumes", f"{path}: shared propagation needs `privileged: true`")
