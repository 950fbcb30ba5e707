"""The valid objects that the cases start from, read from `seeds/*.yaml`.

A kind has a `base` object. Everything else is a set of assignments to it, `{dotted.path: value}`, where null removes:

- `variants` are valid objects whose assigned fields are mutated one at a time;
- `examples` are sent as they are, valid or not, both as a new object and as an update of the base;
- `updates` are lists: the assignments of the stored object, those of the update, and optionally a subresource;
- `requests` are sent to the stored base: the `method`, `subresource`, `query` and `body` of a `Case`;
- `include` brings in a set of `shared.yaml` at a path (`at`), after some assignments of its own (`with`). With `sample: N`,
  one in N of its cases runs by default.
"""

from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

import orjson
import yaml

FOLDER = Path(__file__).with_name("seeds")
NAMESPACE = "comparison"
ABSENT = "<absent>"


def clone(value):
    return orjson.loads(orjson.dumps(value))


def split(path):
    return tuple(int(step) if step.isdigit() else step for step in path.split(".") if step)


def dotted(path):
    return ".".join(map(str, path))


def lookup(value, path):
    for step in path:
        try:
            value = value[step]
        except KeyError, IndexError, TypeError:
            return ABSENT
    return value


def edited(obj, edits):
    """Return a copy with each (path, value) assigned. Missing parents are created."""
    obj = clone(obj)
    for path, value in edits:
        if value == ABSENT:
            if lookup(obj, path) != ABSENT:
                del lookup(obj, path[:-1])[path[-1]]
            continue
        parent = obj
        for step, following in zip(path, (*path[1:], None), strict=True):
            if isinstance(parent, list) and step == len(parent):
                parent.append(None)
            if following is None:
                parent[step] = clone(value)
            elif lookup(parent, (step,)) in (ABSENT, None):
                parent[step] = [] if isinstance(following, int) else {}
            parent = parent[step]
    return obj


@dataclass(frozen=True)
class Seed:
    role: str
    context: tuple = ()
    edits: tuple = ()
    sample: int = 1
    subresource: str = ""


@dataclass
class Kind:
    base: dict
    seeds: list = field(default_factory=list)
    requests: tuple = ()
    definition: dict | None = None
    """The CustomResourceDefinition of a custom resource."""
    intrusive: bool = False
    """Whether a stored object can affect other clients of the server."""
    settled: str = ""
    """A condition that the server adds after creation."""

    @property
    def name(self):
        version = self.base["apiVersion"]
        ambiguous = version in ("events.k8s.io/v1", "autoscaling/v1")
        return f"{self.base['kind']}.{version}" if ambiguous else self.base["kind"]


def _edits(assignments, at, root):
    return tuple(
        ((*(root if path.startswith("/") else at), *split(path.lstrip("/"))), ABSENT if value is None else value)
        for path, value in assignments.items()
    )


def _expand(entry, shared, at=(), root=(), context=(), sample=1):
    root = at if entry.get("root") else root
    for role in ("variants", "examples"):
        for assignments in entry.get(role, ()):
            yield Seed(role, context, _edits(assignments, at, root), sample)
    for before, after, *subresource in entry.get("updates", ()):
        yield Seed("updates", context + _edits(before, at, root), _edits(after, at, root), sample, *subresource)
    for one in entry.get("include", ()):
        yield from _expand(
            shared[one["set"]],
            shared,
            (*at, *split(one.get("at", ""))),
            split(one["root"]) if "root" in one else root,
            context + _edits(one.get("with", {}), at, root),
            sample * one.get("sample", 1),
        )


@cache
def kinds():
    """Return the kinds by name."""
    files = {path.stem: yaml.load(path.read_text(), yaml.CSafeLoader) for path in sorted(FOLDER.glob("*.yaml"))}
    shared, found = files.pop("shared"), {}
    for entry in (entry for entries in files.values() for entry in entries):
        options = {key: entry[key] for key in ("requests", "definition", "intrusive", "settled") if key in entry}
        kind = Kind({"metadata": {"name": "sample"}, **entry["base"]}, list(_expand(entry, shared)), **options)
        found[kind.name] = kind
    return found
