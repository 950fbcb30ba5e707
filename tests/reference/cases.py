"""The requests to compare, derived from the seeds and the reference's OpenAPI document."""

import hashlib
from dataclasses import dataclass, field, replace
from functools import cached_property

import orjson

from tests.reference import mutations
from tests.reference.seeds import ABSENT, dotted, edited, lookup

UPDATED = ("absent", "changed", "empty", "zero", "negative")
"""The categories of mutation that are also sent as updates."""


@dataclass(frozen=True)
class Case:
    """One request.

    With `stored`, the seed is created first, and its status written. The body is `body`, or else the seed with `edits`; in a PUT, the object that the
    server has stored with `edits`. Writes are dry runs, unless the case `is_real`.
    """

    kind: str
    category: str
    seed: dict
    method: str = "POST"
    edits: tuple = ()
    stored: bool = False
    subresource: str = ""
    query: str = ""
    content_type: str = "application/json"
    body: object = None
    label: str = ""
    sample: int = field(default=1, compare=False)

    @cached_property
    def id(self):
        request = self.seed, self.method, self.edits, self.stored, self.subresource, self.query, self.content_type
        return hashlib.sha1(
            orjson.dumps([*request, self.body, *["real"] * self.is_real], option=orjson.OPT_SORT_KEYS)
        ).hexdigest()[:10]

    @property
    def path(self):
        return self.label or ",".join(dotted(path) for path, _ in self.edits)

    @property
    def is_real(self):
        """In a dry run, kube-apiserver does not check the range of a node port."""
        return self.kind == "Service" and self.path.endswith(("nodePort", "NodePort"))

    @property
    def is_sampled(self):
        return int(self.id, 16) % self.sample == 0


class Fields:
    """Walks objects along their OpenAPI schemas."""

    def __init__(self, document):
        self._definitions = document["definitions"]
        self.roots = {
            (f"{one['group']}/{one['version']}".lstrip("/"), one["kind"]): schema
            for schema in self._definitions.values()
            for one in schema.get("x-kubernetes-group-version-kind", ())
        }

    def resolve(self, schema):
        if not isinstance(schema.get("$ref"), str):
            return schema
        name = schema["$ref"].rpartition("/")[2]
        return {**self._definitions[name], "name": name.rpartition(".")[2]}

    def member(self, schema):
        """Return the schema of a list's items or a map's values, or None."""
        found = schema.get("items") or schema.get("additionalProperties")
        return self.resolve(found) if isinstance(found, dict) else None

    def walk(self, schema, value, path=()):
        """Yield (path, schema) of every field that is set, and of the unset fields of the objects that are."""
        if path:
            yield path, schema
        if member := self.member(schema):
            keys = value if isinstance(value, dict) else range(min(len(value), 1)) if isinstance(value, list) else ()
            for key in keys:
                yield from self.walk(member, value[key], (*path, key))
        elif isinstance(value, dict):
            for name, child in schema.get("properties", {}).items():
                if name in value or schema.get("name") != "ObjectMeta":
                    yield from self.walk(self.resolve(child), value.get(name, ABSENT), (*path, name))


def _subresource(path, subresources):
    if path[0] == "status" and "status" in subresources:
        return "status"
    return "ephemeralcontainers" if path[:2] == ("spec", "ephemeralContainers") else ""


def _split_off(obj, subresources):
    """Return the object as it can be created, and the edits that a subresource has to add."""
    later = [
        (path, lookup(obj, path))
        for path in (("status",), ("spec", "ephemeralContainers"))
        if _subresource(path, subresources) and lookup(obj, path) != ABSENT
    ]
    return edited(obj, [(path, ABSENT) for path, _ in later]), later


def _writes(kind, obj, resource, category, edits, *, update):
    """Yield the requests that make these edits to a seed: through a subresource, or as a creation and an update."""
    seed, later = obj
    subresource = _subresource(edits[-1][0], resource.subresources)
    label = ",".join(dotted(path) for path, _ in edits)
    if subresource:
        before = tuple(edit for edit in later if _subresource(edit[0], resource.subresources) == subresource)
        category = f"{'status' if subresource == 'status' else 'update'}-{category}"
        yield Case(kind.name, category, seed, "PUT", (*before, *edits), True, subresource, label=label)
        return
    yield Case(kind.name, category, seed, edits=edits)
    if update and "update" in resource.verbs:
        yield Case(kind.name, f"update-{category}", seed, "PUT", edits, stored=True)


def _mutate(kind, obj, resource, fields, targets):
    parts = _split_off(obj, resource.subresources)
    for path, schema in targets:
        member = fields.member(schema)
        item = None if member is None else mutations.typical(member)
        for category, value in mutations.mutations(schema, lookup(obj, path), item):
            yield from _writes(kind, parts, resource, category, ((path, value),), update=category in UPDATED)


def _field_cases(kind, resource, fields):
    """Mutate each field in the variants that assign it, and every other field in the first seed that has its parent."""
    root = (
        kind.definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        if kind.definition
        else fields.roots[kind.base["apiVersion"], kind.base["kind"]]
    )
    if kind.definition:
        metadata = fields.roots["v1", "ConfigMap"]["properties"]["metadata"]
        root = {**root, "properties": {**root["properties"], "metadata": metadata}}
    variants = [(kind.base, [()], 1)] + [
        (edited(kind.base, seed.context + seed.edits), [path for path, _ in seed.edits], seed.sample)
        for seed in kind.seeds
        if seed.role == "variants"
    ]
    walks = [list(fields.walk(root, obj)) for obj, _, _ in variants]
    assigned = [
        {path for path, _ in walk if any(path[: len(one)] == one for one in paths) and lookup(obj, path) != ABSENT}
        for (obj, paths, _), walk in zip(variants, walks, strict=True)
    ]
    covered = set().union(*assigned)
    for (obj, _, sample), walk, own in zip(variants, walks, assigned, strict=True):
        targets = [(path, schema) for path, schema in walk if path in own or path not in covered]
        covered.update(path for path, _ in targets)
        for case in _mutate(kind, obj, resource, fields, targets):
            yield replace(case, sample=sample)


def seed_cases(kind, resource):
    """Yield the cases that send the seeds of one kind as they are."""
    base = _split_off(kind.base, resource.subresources)
    yield Case(kind.name, "valid", kind.base)
    for name in mutations.NAMES:
        yield Case(kind.name, "name", base[0], edits=((("metadata", "name"), name),))
    for seed in kind.seeds:
        if seed.role == "updates":
            subresource = seed.subresource or _subresource(seed.edits[-1][0], resource.subresources)
            yield Case(kind.name, "update-example", edited(base[0], seed.context), "PUT", seed.edits, True, subresource)
            continue
        category = "valid" if seed.role == "variants" else "example"
        for case in _writes(kind, base, resource, category, seed.context + seed.edits, update=True):
            yield replace(case, sample=seed.sample)


def cases_of(kind, resource, fields):
    """Yield the cases for the fields of one kind."""
    yield from seed_cases(kind, resource)
    yield from _field_cases(kind, resource, fields)


def stored_base(kind, resource):
    return _split_off(kind.base, resource.subresources)[0]
