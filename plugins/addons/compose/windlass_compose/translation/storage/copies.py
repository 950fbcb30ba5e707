"""Copies of the user's files, for a project that is not applied on a node.

A Secret's volume can show only regular files that belong to root. Anything else travels as an archive in several
Secrets, which the host agent unpacks: into a temporary volume, or into the project's claim if the service may write.
"""

import base64
import gzip
import io
import os
import posixpath
import stat
import tarfile
from collections.abc import Iterable, Sequence
from dataclasses import replace

from windlass_compose.markers import UNPACK_VOLUMES
from windlass_compose.names import digest_of
from windlass_compose.translation.inputs import Kind, LocalFile, LocalTree, Storage
from windlass_compose.translation.storage.files import MAX_BYTES, mount_files
from windlass_compose.translation.storage.sources import Source

MAX_COPY_BYTES = 100 << 20
MAX_ARCHIVE_BYTES = 32 << 20
"""Before and after compression. The API servers keep every Secret in memory."""
MAX_INLINE_BYTES = 2 << 20
"""Further archives are uploaded separately, since a request has at most 9 MiB."""
MAX_PLAIN_FILES = 1000
TOO_LARGE = f"it has more than {MAX_COPY_BYTES >> 20} MiB, or {MAX_ARCHIVE_BYTES >> 20} MiB when compressed"
ALTERNATIVES = "apply the project on a node, put the files into the image, or use a named volume"
ROOT = (0, 0)


def mount_copy(source: Source, storage: Storage, mode: int = 0) -> None:
    """Mount a read-only copy. A `mode` replaces that of the files."""
    tree = _read(source)
    draft = source.draft
    if tree is None:
        source.reject("does not exist; create it")
        return
    files = [_read_only(file, mode, is_legacy=storage.is_legacy) for file in tree.files]
    regular = [file for file in files if stat.S_ISREG(file.mode)]
    if storage.is_legacy and regular:
        files = [file for file in files if not stat.S_ISDIR(file.mode)]
    is_small = sum(len(file.content) for file in files) <= MAX_BYTES and len(regular) <= MAX_PLAIN_FILES
    if is_small and regular and _fits_secret(files):
        mount_files(draft, source.section, regular, source.target, is_exact=not storage.is_legacy)
    elif files:
        volume = {"emptyDir": {"medium": "Memory"} if is_small else {}}
        mount = draft.mount(volume, source.target, read_only=True, sub_path="files")
        _unpack(source, files, "files", mount["name"])


def fill_claim(source: Source, volume: str) -> None:
    """Copy a path into its directory in the project's claim, except for the parts that started without files."""
    tree = _read(source)
    storage = source.draft.project.storage
    data = tuple(f"{key}/" for key in storage if storage[key].kind is Kind.CLAIM and key.startswith(f"{source.key}/"))
    files = [file for file in (tree.files if tree else ()) if not f"{source.key}/{file.name}/".startswith(data)]
    if files:
        _unpack(source, files, source.key, volume)


def read_only_archive(tree: LocalTree) -> bytes:
    """Return a tar.gz that has a file or directory under the name `files`."""
    return _archive([_read_only(file, 0, is_legacy=False) for file in tree.files], "files")


def _read(source: Source) -> LocalTree | None:
    """Return None if the path does not exist. After a rejection, the tree has no files."""
    try:
        tree = source.local.read(str(source.path), MAX_COPY_BYTES)
    except OSError as error:
        source.reject(f"cannot be copied: {error}; {ALTERNATIVES}")
        return LocalTree(is_directory=False)
    if tree and tree.is_too_large:
        source.reject(f"cannot be copied: {TOO_LARGE}; {ALTERNATIVES}")
    return tree


def _read_only(file: LocalFile, mode: int, *, is_legacy: bool) -> LocalFile:
    """Keep the owner only where it decides who can read, so that another user's checkout gives the same copy."""
    if is_legacy:
        mode = mode or (0o755 if file.mode & stat.S_IXUSR else 0o644)
    if mode and not stat.S_ISDIR(file.mode):
        return replace(file, mode=stat.S_IFMT(file.mode) | mode, owner=ROOT)
    read_and_execute = 0o5
    owner_access = (file.mode >> 6) & read_and_execute
    others_access = file.mode & read_and_execute
    is_public = others_access == owner_access
    return replace(file, owner=ROOT) if is_public else file


def _fits_secret(files: Sequence[LocalFile]) -> bool:
    """Return whether a Secret's volume can show the files. That also works on Kubernetes."""
    parents = {posixpath.dirname(file.name) for file in files if file.name}

    def fits(file: LocalFile) -> bool:
        if stat.S_ISDIR(file.mode):
            return file.name in parents and stat.S_IMODE(file.mode) in (0o755, 0o775)
        return stat.S_ISREG(file.mode) and file.owner == ROOT and file.name.isprintable()

    return all(map(fits, files))


def _unpack(source: Source, files: Iterable[LocalFile], directory: str, volume: str) -> None:
    """Have the host agent unpack files into a directory of a volume. Services share the Secrets of an equal archive."""
    draft = source.draft
    archive = _archive(files, directory)
    if len(archive) > MAX_ARCHIVE_BYTES:
        source.reject(f"cannot be copied: {TOO_LARGE}; {ALTERNATIVES}")
        return
    project = draft.project
    parts = []
    inline_bytes = sum(len(secret["data"]["part"]) for secret in project.archives.values() if "data" in secret)
    is_inline = max(inline_bytes, len(archive)) <= MAX_INLINE_BYTES
    for number, start in enumerate(range(0, len(archive), MAX_BYTES)):
        data = {"part": base64.b64encode(archive[start : start + MAX_BYTES]).decode()}
        name = f"files--{digest_of([project.namespace, project.labels, data, is_inline])}"
        project.archives[name] = project.manifest("v1", "Secret", name)
        if is_inline:
            project.archives[name] |= {"immutable": True, "data": data}
        else:
            project.uploads[name] = data
        parts.append({"secret": {"name": name, "items": [{"key": "part", "path": f"{number:03}"}]}})
    pair = f"{draft.add_volume({'projected': {'sources': parts}})}={volume}"
    draft.annotations[UNPACK_VOLUMES] = " ".join(sorted({*draft.annotations.get(UNPACK_VOLUMES, "").split(), pair}))
    draft.pod.setdefault("nodeSelector", {})[UNPACK_VOLUMES] = "true"  # any other node would mount an empty directory


def _archive(files: Iterable[LocalFile], directory: str) -> bytes:
    """Return a tar.gz without times, so that the same files give the same Secrets."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for file in files:
            member = tarfile.TarInfo(posixpath.normpath(f"{directory}/{file.name}"))
            member.mode = stat.S_IMODE(file.mode)
            member.uid, member.gid = file.owner
            if stat.S_ISDIR(file.mode):
                member.type = tarfile.DIRTYPE
            elif stat.S_ISLNK(file.mode):
                member.type = tarfile.SYMTYPE
                member.linkname = os.fsdecode(file.content)
            else:
                member.size = len(file.content)
            archive.addfile(member, io.BytesIO(file.content))
    return gzip.compress(buffer.getvalue(), compresslevel=3, mtime=0)
