"""Add a cluster to the user's own kubeconfig without disturbing anything else in it.

Each added entry carries an extension that names the cluster's data directory. A later merge finds its entries by that
mark, even if they were renamed or the cluster was created again, and never touches an entry without it.

The file is edited as text, so that comments and formatting survive. If its layout does not allow that, it is written
again in full, as kubectl does on every change.
"""

import copy
import json
import os
import shutil
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from windlass.apimachinery.parsing.scalars import dump_yaml
from windlass.apimachinery.types import Obj
from windlass.client.kubeconfig import SECTIONS, parse_kubeconfig
from windlass.config.text import read_text
from windlass.errors import ConfigError
from windlass.files import atomic_file, make_directories
from windlass.serving.api_servers import SERVERS_EXTENSION

EXTENSION = "windlass.dev"
NAMES = {"clusters": "windlass", "users": "windlass-admin", "contexts": "windlass"}


class Merged(NamedTuple):
    """The outcome of a merge."""

    context: str
    is_current: bool
    changed: bool


def merge_kubeconfig(
    source: Obj, origin: str, target: Path, *, others: Sequence[Obj] = (), use: bool = False
) -> Merged:
    """Add or update the cluster and the administrator of `source`, and a context for them, in the file `target`.

    `origin` identifies the cluster. `others` are the other files in KUBECONFIG, whose names are also taken. The context
    becomes the current one if `use` is set or if there is no other. Raises ConfigError and OSError.
    """
    make_directories(target.resolve().parent)
    with _locked(target):
        text = read_text(target, "kubeconfig") if target.exists() else ""
        old = parse_kubeconfig(text, target, to_rewrite=True)
        new = copy.deepcopy(old) or {"apiVersion": "v1", "kind": "Config"}
        mark = {"name": EXTENSION, "extension": {"origin": origin}}
        cluster = _upsert(new, "clusters", _settings(source, "clusters", "windlass"), mark, others)
        user = _upsert(new, "users", _settings(source, "users", "admin"), mark, others)
        context = _upsert(new, "contexts", {"cluster": cluster, "user": user}, mark, others)
        if use or not any(config.get("contexts") or config.get("current-context") for config in (old, *others)):
            new["current-context"] = context
        if new != old:
            _replace(target.resolve(), _render(text, old, new))
    current = next((config["current-context"] for config in (new, *others) if config.get("current-context")), "")
    return Merged(context, is_current=current == context, changed=new != old)


def _settings(source: Obj, section: str, name: str) -> Obj:
    for entry in source.get(section) or ():
        if entry.get("name") == name:
            return dict(entry[SECTIONS[section]])
    raise ConfigError(f"the cluster's kubeconfig has no entry {name!r} in {section}; `windlass up` restores it")


def _upsert(config: Obj, section: str, settings: Obj, mark: Obj, others: Sequence[Obj]) -> str:
    """Update the marked entries of a section, or add one under a free name. Return the first one's name."""
    key = SECTIONS[section]
    entries = config.get(section) or []
    marked = [entry for entry in entries if mark in ((entry.get(key) or {}).get("extensions") or ())]
    extensions = list(filter(_lists_servers, settings.get("extensions") or ()))
    for entry in marked:
        if section != "contexts" or not _resolves(entry[key], [config, *others]):  # keep the user's choice of identity
            kept = [extension for extension in entry[key]["extensions"] if not _lists_servers(extension)]
            entry[key] |= {**settings, "extensions": [*kept, *copy.deepcopy(extensions)]}
    if marked:
        return str(marked[0]["name"])
    taken = {entry.get("name") for document in (config, *others) for entry in document.get(section) or ()}
    candidates = (NAMES[section] if number == 1 else f"{NAMES[section]}-{number}" for number in count(1))
    name = next(name for name in candidates if name not in taken)
    config[section] = [*entries, {"name": name, key: {**settings, "extensions": [copy.deepcopy(mark), *extensions]}}]
    return name


def _lists_servers(extension: object) -> bool:
    return isinstance(extension, dict) and extension.get("name") == SERVERS_EXTENSION


def _resolves(context: Obj, configs: Sequence[Obj]) -> bool:
    """Return whether the cluster and the user that a context names exist."""
    return all(
        any(
            entry.get("name") == context.get(SECTIONS[section])
            for config in configs
            for entry in config.get(section) or ()
        )
        for section in ("clusters", "users")
    )


def _render(text: str, old: Obj, new: Obj) -> str:
    """Return the text of `new`, with as few changes to `text` as possible."""
    with suppress(ValueError):
        json.loads(text)
        return json.dumps(new, indent=2) + "\n"
    with suppress(yaml.YAMLError, ConfigError):
        edited = text if text.endswith("\n") or not text else f"{text}\n"
        for key, value in new.items():
            if key not in old or value != old[key]:
                edited = _edit(edited, key, old.get(key), value)
        if parse_kubeconfig(edited, Path(), to_rewrite=True) == new:
            return edited
    return dump_yaml(new)


def _edit(text: str, key: str, old: Any, new: Any) -> str:
    """Change one top-level key, assuming block style. The caller checks the result."""
    root = next(yaml.compose_all(text, yaml.SafeLoader), None)
    pairs = root.value if isinstance(root, yaml.MappingNode) else []
    found = next(((name, node) for name, node in pairs if name.value == key), None)
    if found is None:
        at = _line_end(text, _end(root)) if pairs else len(text)
        return text[:at] + dump_yaml({key: new}) + text[at:]
    name, node = found
    if not isinstance(node, yaml.SequenceNode) or node.flow_style:
        return text[: name.start_mark.index] + dump_yaml({key: new}).rstrip("\n") + text[_end(node) :]
    indent = " " * node.start_mark.column
    at = _line_end(text, _end(node))
    if added := new[len(old) :]:
        text = text[:at] + textwrap.indent(dump_yaml(added), indent) + text[at:]
    # Edit from the end, so that the offsets of earlier items stay valid.
    for item, before, after in reversed(list(zip(node.value, old, new, strict=False))):
        if before != after:
            block = textwrap.indent(dump_yaml(after), " " * item.start_mark.column).strip()
            text = text[: item.start_mark.index] + block + text[_end(item) :]
    return text


def _end(node: Any) -> int:
    """Return the offset after a node's last value. A block's own end mark lies after the comments that follow it."""
    while isinstance(node, yaml.CollectionNode) and not node.flow_style:
        node = node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1]
    return int(node.end_mark.index)


def _line_end(text: str, offset: int) -> int:
    return text.index("\n", offset - 1) + 1


@contextmanager
def _locked(target: Path) -> Iterator[None]:
    """Hold the lock file that kubectl also takes before it changes a kubeconfig."""
    lock = target.with_name(f"{target.name}.lock")
    try:
        lock.touch(0o600, exist_ok=False)
    except FileExistsError:
        raise ConfigError(f"{target} is being changed by another program; if none is running, remove {lock}") from None
    try:
        yield
    finally:
        lock.unlink()


def _replace(path: Path, text: str) -> None:
    """Replace a file atomically, keeping its owner, mode, ACL and line endings. A new file is private."""
    with atomic_file(path, sync=True) as file:
        if path.exists():
            status = path.stat()
            os.fchown(file.fileno(), status.st_uid, status.st_gid)
            shutil.copystat(path, file.name)
            text = text.replace("\n", "\r\n") if b"\r\n" in path.read_bytes() else text
        file.write(text.encode())
