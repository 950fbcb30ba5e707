"""Variables, secrets, configs and small copies of the project's files.

All become immutable Secrets that are named after their content. A change therefore replaces the pods that use it, while
the old pods keep what they were started with.
"""

import base64
import posixpath
from collections.abc import Mapping, Sequence

from windlass import Obj
from windlass.documents import KEEP_ENCRYPTED, is_encrypted
from windlass.errors import ConfigError
from windlass_compose.names import SUBDOMAIN, digest_of
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Contents, LocalFile, LocalReader, TranslationError
from windlass_compose.translation.storage.sources import Source, target_of

MAX_BYTES = 700 * 1024
"""In base64, this fits into an object of every store."""
KEY_BYTES = 16 * 1024
MAX_PROJECT_BYTES = 16 << 20
NEEDS_CLI = "the API server cannot read your files or variables; run `windlass apply -f FILE`"
READ_BITS = 0o444


def add_secret(draft: Draft, key: str, values: Mapping[str, bytes]) -> str:
    """Add a Secret with the values of one of the service's keys, and return its name."""
    size = sum(len(name) + len(value) for name, value in values.items())
    draft.project.secret_bytes += size
    if draft.project.secret_bytes > MAX_PROJECT_BYTES:  # at once: a small file can use a large config many times
        raise TranslationError(
            f"services.{draft.name}.{key}: the project's variables and files exceed {MAX_PROJECT_BYTES >> 20} MiB; "
            "put the data into images"
        )
    if size > MAX_BYTES + KEY_BYTES:
        draft.reject(key, f"it has more than {MAX_BYTES // 1024} KiB; put the data into the image")
    data = {name: base64.b64encode(value).decode() for name, value in values.items()}
    name = f"{draft.object_name}-{digest_of([draft.project.namespace, draft.name, data])}"
    secret = draft.manifest("v1", "Secret", name, immutable=True, data=data)
    if key == "volumes" and any(map(is_encrypted, values.values())):  # a bind mount shows the files as they are
        secret["metadata"]["annotations"] = {KEEP_ENCRYPTED: "true"}
    if secret not in draft.objects:
        draft.objects.append(secret)
    return name


def mount_files(draft: Draft, key: str, files: Sequence[LocalFile], target: str, *, is_exact: bool = False) -> None:
    """Mount regular files, or a single one without a name. `is_exact` hides the links of a Secret's volume."""
    stem = "copy" if is_exact else "file"
    directory = "files" if is_exact else ""
    contents: dict[str, bytes] = {}
    items: list[Obj] = []
    for number, file in enumerate(files):
        contents[f"{stem}-{number}"] = file.content
        path = posixpath.join(directory, file.name) if file.name else "file"
        items.append({"key": f"{stem}-{number}", "path": path, "mode": file.mode & 0o777})
    volume = {"secret": {"secretName": add_secret(draft, key, contents), "items": items}}
    draft.mount(volume, target, read_only=True, sub_path=directory if files[0].name else "file")


def digest_of_file(source: Source, previous: str) -> str:
    """Return the digest of a single small file, or ''. For a user who may not read it, it stays the `previous` one."""
    try:
        tree = source.local.read(str(source.path), MAX_BYTES) if source.contents is Contents.FILE else None
    except OSError:
        return previous
    return digest_of([source.key, tree.files[0].content.hex()]) if tree and tree.files else ""


def mount_value(draft: Draft, section: str, use: Obj) -> None:
    """Mount a secret or config that is not a file of the user, or is an encrypted one."""
    key = f"{section}.{use['source']}"
    target = target_of(section, use)
    mode = mode_of(use) or READ_BITS
    definition = draft.project.definition(section, use["source"])
    if not definition.get("external"):
        local = draft.project.local
        if local and definition.get("file") and local.is_encrypted(definition["file"]):
            content = _plaintext(draft, key, local, definition["file"])
        else:
            content = _content(draft, key, definition).encode(errors="surrogateescape")
        mount_files(draft, section, [LocalFile("", content, mode)], target)
        return
    name = definition.get("name") or use["source"]
    secret = name.lower().replace("_", "-")
    if not SUBDOMAIN.fullmatch(secret):
        draft.project.reject(f"{key}.name", "use the name of a Secret in the namespace")
    item = {"key": name, "path": "file", "mode": mode}
    draft.mount({"secret": {"secretName": secret, "items": [item]}}, target, read_only=True, sub_path="file")


def mode_of(use: Obj) -> int:
    """Return a file's mode, or 0 for the default.

    The file belongs to root, so one that is meant for another owner must be readable by all users.
    """
    given = use.get("mode") or 0
    mode = (int(given, 8) if isinstance(given, str) else int(given)) & 0o777
    if {str(use.get(key) or 0) for key in ("uid", "gid")} == {"0"}:
        return mode
    return mode | READ_BITS


def _plaintext(draft: Draft, key: str, local: LocalReader, path: str) -> bytes:
    """Return the content of a file that sops has encrypted. After a rejection, it is empty."""
    if local.contents(path) is not Contents.FILE:
        problem = f"{path} is a directory with files that sops has encrypted; name each file by itself"
    else:
        try:
            return local.decrypt(path)
        except (OSError, ConfigError) as error:
            problem = str(error)
    draft.project.reject(f"{key}.file", problem)
    return b""


def _content(draft: Draft, key: str, definition: Obj) -> str:
    """Return the content of a secret or config. After a rejection, it is empty."""
    project = draft.project
    local = draft.project.local
    source = next((name for name in ("file", "environment") if definition.get(name)), None)
    if source is None:
        return definition.get("content") or ""
    if local is None or source == "file":
        problem = NEEDS_CLI
    else:
        value = local.variable(definition[source])
        if value is not None:
            return value
        problem = f"{definition[source]} is not set; export it, or add it to .env"
    project.reject(f"{key}.{source}", problem)
    return ""
