"""Finds the FlowSchema of a request, from the FlowSchemas and priority levels in the watch cache."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from windlass.aio.turns import Turns
from windlass.api.config import ApiConfig
from windlass.apimachinery.types import Obj, ObjView
from windlass.caches import bounded_cache
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, Attributes
from windlass.store.cache.watchcache import KindCache, WatchCache
from windlass_api.flowcontrol.defaults import CATCH_ALL, EXEMPT, LEVELS, MANDATORY, SCHEMAS
from windlass_api.flowcontrol.levels import Level
from windlass_api.flowcontrol.v1 import LEVEL_KIND, SCHEMA_KIND

ANY = "*"
KNOWN_USERS = 8192
UNLIMITED = 2**31
EXEMPT_WEIGHT = 100
"""Any client can send health checks, so even exempt requests take turns on the event loop, unless they are an
administrator's.
"""
QUEUE_TIME_SHARE = 0.25
"""The share of the request timeout that a request may wait for a seat, as in Kubernetes."""
Rule = ObjView


@dataclass(slots=True, eq=False)
class Schema:
    """A FlowSchema in effect, with the counts of its requests."""

    name: str
    level: Level
    uid: str = ""
    distinguisher: str = ""
    rules: Sequence[Rule] = ()
    dispatched: int = 0
    rejected: Counter[str] = field(default_factory=Counter)

    def flow_key(self, request: Attributes) -> tuple[str, str]:
        """Return what identifies the flow of a request."""
        if self.distinguisher == "ByNamespace":
            return self.name, request.namespace
        if self.distinguisher or self.level.name == EXEMPT:
            return self.name, request.user.name
        return self.name, ""


class Classifier:
    """The configuration in effect. The default objects apply even while they are missing from the store."""

    def __init__(self, cache: WatchCache, config: ApiConfig, turns: Turns) -> None:
        self._stored_schemas = cache.kind_cache(SCHEMA_KIND)
        self._stored_levels = cache.kind_cache(LEVEL_KIND)
        self._config = config
        self._turns = turns
        self._changes = -1
        self.levels: dict[str, Level] = {}
        self.schemas: dict[str, Schema] = {}
        """In matching order."""
        self._rules_of = bounded_cache(KNOWN_USERS)(self._find_rules)
        self._reload()

    def refresh(self) -> None:
        """Apply the changes in the cache."""
        if self._changes != self._stored_schemas.changes + self._stored_levels.changes:
            self._reload()

    def classify(self, request: Attributes) -> Schema:
        """Return the first FlowSchema that matches a request."""
        self.refresh()
        matches = _matches_resource if request.resource else _matches_path
        for schema, rule in self._rules_of(request.user.name, tuple(request.user.groups)):
            if matches(rule, request):
                return schema
        return self.schemas[CATCH_ALL]

    def _find_rules(self, name: str, groups: tuple[str, ...]) -> list[tuple[Schema, Rule]]:
        return [
            (schema, rule)
            for schema in self.schemas.values()
            for rule in schema.rules
            if any(_matches_subject(subject, name, groups) for subject in rule["subjects"])
        ]

    def _reload(self) -> None:
        self._changes = self._stored_schemas.changes + self._stored_levels.changes
        self._rules_of.cache_clear()
        levels = _with_defaults(self._stored_levels, LEVELS)
        all_shares = sum(_shares(obj["spec"]) for obj in levels)
        self.levels = {obj["metadata"]["name"]: self._level(obj, all_shares) for obj in levels}
        schemas = _with_defaults(self._stored_schemas, SCHEMAS)
        schemas.sort(key=lambda obj: (obj["spec"]["matchingPrecedence"], obj["metadata"]["name"]))
        usable = {}
        for schema in schemas:
            its_level = self.levels.get(schema["spec"]["priorityLevelConfiguration"]["name"])
            if its_level:
                usable[schema["metadata"]["name"]] = self._schema(schema, its_level)
        self.schemas = usable

    def _level(self, obj: Obj, all_shares: int) -> Level:
        """Update a level in place, because its open requests still count."""
        name = obj["metadata"]["name"]
        spec = obj["spec"]
        config = self._config
        wait_seconds = config.request_timeout_seconds * QUEUE_TIME_SHARE
        level = self.levels.get(name) or Level(name, self._turns, wait_seconds)
        level.uid = obj["metadata"].get("uid", "")
        if name == EXEMPT:
            level.seats = UNLIMITED
            level.group.weight = EXEMPT_WEIGHT
            return level
        level.seats = math.ceil((config.max_read_requests + config.max_write_requests) * _shares(spec) / all_shares)
        level.group.weight = max(_shares(spec), 1)
        queuing = Counter(spec["limited"].get("limitResponse", {}).get("queuing"))
        level.max_queued = queuing["queues"] * queuing["queueLengthLimit"]
        level.max_queued_per_flow = queuing["handSize"] * queuing["queueLengthLimit"]
        level.dispatch()
        return level

    def _schema(self, obj: Obj, level: Level) -> Schema:
        name = obj["metadata"]["name"]
        spec = obj["spec"]
        schema = self.schemas.get(name)
        if schema is None or schema.level is not level:
            schema = Schema(name, level)
        schema.uid = obj["metadata"].get("uid", "")
        schema.distinguisher = spec.get("distinguisherMethod", {}).get("type", "")
        schema.rules = spec.get("rules") or ()
        return schema


def _with_defaults(cache: KindCache, defaults: Iterable[Obj]) -> list[Obj]:
    fixed = {obj["metadata"]["name"]: obj for obj in defaults}
    stored = {cached.name: cached.bare for cached in cache.select()}
    return [obj | {"spec": fixed[name]["spec"]} if name in MANDATORY else obj for name, obj in (fixed | stored).items()]


def _shares(level_spec: Obj) -> int:
    return int(level_spec.get("limited", {}).get("nominalConcurrencyShares", 0))


def _matches_subject(subject: Rule, name: str, groups: Sequence[str]) -> bool:
    if subject["kind"] == "User":
        return subject["user"]["name"] in (ANY, name)
    if subject["kind"] == "Group":
        return subject["group"]["name"] in (ANY, *groups)
    account = subject["serviceAccount"]
    prefix = f"{ACCOUNT_PREFIX}{account['namespace']}:"
    return name.startswith(prefix) and account["name"] in (ANY, name.removeprefix(prefix))


def _matches_resource(rule: Rule, request: Attributes) -> bool:
    resource = f"{request.resource}/{request.subresource}" if request.subresource else request.resource
    for entry in rule.get("resourceRules") or ():
        namespaces = entry.get("namespaces") or ()
        in_scope = _has(namespaces, request.namespace) if request.namespace else entry.get("clusterScope")
        is_selected = _has(entry["resources"], resource) and _has(entry["apiGroups"], request.group)
        if in_scope and is_selected and _has(entry["verbs"], request.verb):
            return True
    return False


def _matches_path(rule: Rule, request: Attributes) -> bool:
    return any(
        _has(entry["verbs"], request.verb) and any(_is_below(request.path, url) for url in entry["nonResourceURLs"])
        for entry in rule.get("nonResourceRules") or ()
    )


def _is_below(path: str, url: str) -> bool:
    """As in Kubernetes, `/healthz` matches `/healthz/ping` too."""
    return url in (ANY, path) or path.startswith(url.removesuffix(ANY).removesuffix("/") + "/")


def _has(values: Sequence[str], value: str) -> bool:
    return ANY in values or value in values
