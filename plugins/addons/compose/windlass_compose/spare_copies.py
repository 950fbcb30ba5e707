"""Fills the Secrets of a project's spare copies, and reports which of its files must stay where they are.

A spare copy is an archive of a read-only bind mount. The node mounts it while the original path is missing.
"""

import base64
from pathlib import PurePosixPath

from windlass import NotFoundError, Obj
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass_compose.translation.inputs import Facts, LocalReader, Translation
from windlass_compose.translation.storage.copies import read_only_archive
from windlass_compose.translation.storage.files import KEY_BYTES, MAX_BYTES
from windlass_compose.translation.storage.unrecorded import mounts_of

MAX_READ_BYTES = 4 << 20
MAX_PROJECT_CHARACTERS = 4 << 20
"""A request has at most 9 MiB."""


async def fill_spares(client: Client, translation: Translation, facts: Facts, local: LocalReader) -> set[str]:
    """Add the data to the manifests of the spare copies, and return the paths that have one. Raises ApiError."""
    spared = set()
    characters = 0
    by_name = {manifest["metadata"]["name"]: manifest for manifest in translation.manifests}
    # The copies that are only for backups get the space that is left.
    for name, storage in sorted(translation.spares.items(), key=lambda item: item[1].is_saved):
        secret = by_name[name]
        data = _read(local, storage.path) if facts.is_on(storage) else None
        if data is None:
            data = await _stored(client, secret)
        characters += sum(map(len, data.values()))
        if data and characters <= MAX_PROJECT_CHARACTERS:
            secret["data"] = data
            if storage.has_spare:
                spared.add(storage.path)
    return spared


def describe_dependence(translation: Translation, spared: set[str], directory: str) -> str:
    """Return a note on the paths in a project's directory that its services mount, or '' if there are none."""
    workloads = (manifest for manifest in translation.manifests if "template" in manifest.get("spec", ()))
    paths = {volume["hostPath"]["path"] for _, volume in mounts_of(workloads) if "hostPath" in volume}
    own = {path for path in paths if PurePosixPath(path).is_relative_to(directory)}
    needed = own - spared
    listed = ", ".join(sorted(f".{path.removeprefix(directory)}" for path in needed or own))
    if needed:
        return f"note: keep {directory}, because the services mount {listed} from it; `x-windlass.storage` changes that"
    if own:
        return f"note: the services mount {listed} from {directory}; if that is removed, they switch to a spare copy"
    return ""


def _read(local: LocalReader, path: str) -> Obj | None:
    """Return a Secret's data, which is empty if the files are too large. Return None if they cannot be read."""
    try:
        tree = local.read(path, MAX_READ_BYTES)
    except OSError:
        return None
    if tree is None:
        return None
    archive = read_only_archive(tree)
    if tree.is_too_large or len(archive) > MAX_BYTES + KEY_BYTES:
        return {}
    return {"part": base64.b64encode(archive).decode()}


async def _stored(client: Client, secret: Obj) -> Obj:
    try:
        stored = await client.get(SECRETS, secret["metadata"]["name"], secret["metadata"]["namespace"])
    except NotFoundError:
        return {}
    return stored.get("data") or {}
