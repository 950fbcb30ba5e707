"""Secrets, configs and copies of the project's files.

All become immutable Secrets that are named after their content. A change therefore replaces the pods that use it, while
the old pods keep what they were started with.
"""

import base64
import posixpath
from collections.abc import Mapping

from windlass import Obj
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import LocalFile, LocalTree, TranslationError
from windlass_compose.translation.names import SUBDOMAIN, digest_of

MAX_BYTES = 700 * 1024
"""In base64, this fits into an object of every store."""
KEY_BYTES = 16 * 1024
MAX_PROJECT_BYTES = 16 << 20
TOO_LARGE = f"it has more than {MAX_BYTES // 1024} KiB or 1,000 files"
NEEDS_CLI = "the API server cannot read your files or variables; run `windlass apply -f FILE`"
DEFAULT_DIRECTORIES = {"secrets": "/run/secrets", "configs": "/"}
READ_BITS, READABLE, EXECUTABLE = 0o444, 0o644, 0o755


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
    if secret not in draft.objects:
        draft.objects.append(secret)
    return name


def mount_copy(draft: Draft, key: str, tree: LocalTree, target: str, mode: int = 0) -> None:
    """Mount a read-only copy of a file or directory. Without a `mode`, every user can read it."""
    contents: dict[str, bytes] = {}
    items: list[Obj] = []
    for number, file in enumerate(tree.files):
        contents[f"file-{number}"] = file.content
        default_mode = EXECUTABLE if file.is_executable else READABLE
        items.append({"key": f"file-{number}", "path": file.name or "file", "mode": mode or default_mode})
    volume = {"secret": {"secretName": add_secret(draft, key, contents), "items": items}}
    draft.mount(volume, target, read_only=True, sub_path="" if tree.is_directory else "file")


def add_secrets_and_configs(draft: Draft) -> None:
    """Mount the service's secrets and configs."""
    for section, directory in DEFAULT_DIRECTORIES.items():
        for use in draft.source.get(section) or ():
            target = posixpath.join(directory, use.get("target") or use["source"])
            _mount(draft, section, use, target)


def _mount(draft: Draft, section: str, use: Obj, target: str) -> None:
    key = f"{section}.{use['source']}"
    definition = draft.project.definition(section, use["source"])
    if not definition.get("external"):
        mount_copy(draft, section, _content(draft, key, definition), target, _mode(use))
        return
    name = definition.get("name") or use["source"]
    secret = name.lower().replace("_", "-")
    if not SUBDOMAIN.fullmatch(secret):
        draft.project.reject(f"{key}.name", "use the name of a Secret in the namespace")
    item = {"key": name, "path": "file", "mode": _mode(use) or READABLE}
    draft.mount({"secret": {"secretName": secret, "items": [item]}}, target, read_only=True, sub_path="file")


def _mode(use: Obj) -> int:
    """Return a file's mode, or 0. It belongs to root, so everybody must be able to read one that is meant for another owner."""
    given = use.get("mode") or 0
    mode = (int(given, 8) if isinstance(given, str) else int(given)) & 0o777
    if {str(use.get(key) or 0) for key in ("uid", "gid")} == {"0"}:
        return mode
    return mode | READ_BITS


def _content(draft: Draft, key: str, definition: Obj) -> LocalTree:
    """Return the content of a secret or config. After a rejection, it is empty."""
    project, local = draft.project, draft.project.local
    source = next((name for name in ("file", "environment") if definition.get(name)), None)
    if source is None:
        return _text_file(definition.get("content") or "")
    where = definition[source]
    if local is None:
        problem = NEEDS_CLI
    elif source == "environment":
        if (value := local.variable(where)) is not None:
            return _text_file(value)
        problem = f"{where} is not set; export it, or add it to .env"
    else:
        try:
            tree = local.read(where, MAX_BYTES)
        except OSError as error:
            problem = f"cannot read {where}: {error.strerror or error}"
        else:
            if tree is not None and not tree.is_too_large:
                return tree
            problem = f"{where} does not exist; create it" if tree is None else f"{TOO_LARGE}; put it into the image"
    project.reject(f"{key}.{source}", problem)
    return _text_file("")


def _text_file(text: str) -> LocalTree:
    return LocalTree(is_directory=False, files=[LocalFile("", text.encode(errors="surrogateescape"))])
