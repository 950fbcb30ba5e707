"""What a database's objects show about its instances. Pure."""

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted, is_ready
from windlass_postgres.names import ARCHIVE_REPORT, Names, ordinal_of

SELECTED_NODE = "volume.kubernetes.io/selected-node"


def json_annotation(obj: Obj | None, key: str) -> Obj:
    """Return the JSON object in an annotation, or {} if there is none."""
    try:
        value = json.loads(annotations_of(obj).get(key, "")) if obj else None
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}


def pod_state(pod: Obj) -> object:
    """Return what the operator reacts to at once. The position in the WAL changes every second, so it is left out."""
    report = json_annotation(pod, "status")
    reported = [report.get(key) for key in ("role", "state", "replication_state", "pending_restart")]
    archive = annotations_of(pod).get(ARCHIVE_REPORT)
    return reported, archive, pod["spec"].get("nodeName"), is_ready(pod), is_being_deleted(pod)


def record_state(record: Obj) -> object:
    """Return what the operator reads of a record. Patroni renews its lease every second, so that is left out."""
    return [annotations_of(record).get(key) for key in ("leader", "sync_standby", "config", "initialize")]


@dataclass(frozen=True)
class Instance:
    """A pod and its claim, either of which may be missing."""

    name: str
    pod: Obj | None
    claim: Obj | None

    @cached_property
    def report(self) -> Obj:
        """What Patroni has last written about it. That outlasts a failure of its machine."""
        return json_annotation(self.pod, "status")

    @property
    def node(self) -> str:
        """Its machine, or ''."""
        of_pod = self.pod["spec"].get("nodeName") if self.pod else ""
        of_claim = annotations_of(self.claim).get(SELECTED_NODE) if self.claim else ""
        return of_pod or of_claim or ""

    @property
    def is_up(self) -> bool:
        """Whether its pod is ready, and stays."""
        return self.pod is not None and is_ready(self.pod) and not is_being_deleted(self.pod)

    @property
    def is_streaming(self) -> bool:
        """Whether it has reported that it receives WAL."""
        return self.report.get("replication_state") == "streaming"


@dataclass(frozen=True)
class Observed:
    """A database and its objects, by name. `lost_nodes` were removed or fenced."""

    database: Obj
    stateful_set: Obj | None
    pods: Mapping[str, Obj]
    claims: Mapping[str, Obj]
    records: Mapping[str, Obj]
    lost_nodes: Collection[str] = ()

    @property
    def names(self) -> Names:
        """The names of the database's objects."""
        return Names.of(self.database)

    @property
    def status(self) -> Obj:
        """The database's status."""
        return self.database.get("status") or {}

    @property
    def has_data(self) -> bool:
        """Whether an instance has ever started."""
        return bool(self._recorded("-config", "initialize"))

    @cached_property
    def ordinals(self) -> range:
        """The numbers of the present instances.

        Any claim that a deleted database has left may have the last commits, so its successor starts with all.
        """
        if self.stateful_set:
            spec = self.stateful_set["spec"]
            start = (spec.get("ordinals") or {}).get("start", 0)
            return range(start, start + spec["replicas"])
        kept = [ordinal_of(name) for name in self.claims]
        return range(min(kept), max(kept) + 1) if kept else range(0)

    @cached_property
    def instances(self) -> list[Instance]:
        """The present instances."""
        names = self.names
        return [
            Instance(names.pod(ordinal), self.pods.get(names.pod(ordinal)), self.claims.get(names.claim(ordinal)))
            for ordinal in self.ordinals
        ]

    @cached_property
    def config(self) -> Obj:
        """Patroni's dynamic configuration, or {} for a new database."""
        return json_annotation(self.records.get(f"{self.names.scope}-config"), "config")

    @property
    def is_synchronous(self) -> bool:
        """Whether commits wait for a standby."""
        return bool(self.config.get("synchronous_mode"))

    @cached_property
    def primary(self) -> Instance | None:
        """The instance that has the lease, if it runs as the primary."""
        leader = self._recorded("", "leader")
        for instance in self.instances:
            is_promoted = instance.report.get("role") == "primary"
            if instance.name == leader and is_promoted and instance.is_up and instance.node not in self.lost_nodes:
                return instance
        return None

    @cached_property
    def standbys(self) -> list[Instance]:
        """The instances that follow the primary. Its list of voters shows a failure sooner than their pods do."""
        if self.primary is None:
            return []
        voters = self._recorded("-sync", "sync_standby").split(",")
        following = [one for one in self.instances if one is not self.primary and one.is_up and one.is_streaming]
        return [one for one in following if one.name in voters or not self.is_synchronous]

    @property
    def is_complete(self) -> bool:
        """Whether all present instances work."""
        return self.primary is not None and len(self.standbys) == len(self.instances) - 1

    def works(self, instance: Instance) -> bool:
        """Return whether an instance is the primary or follows it."""
        return instance is self.primary or instance in self.standbys

    def _recorded(self, suffix: str, key: str) -> str:
        record = self.records.get(self.names.scope + suffix)
        return annotations_of(record).get(key, "") if record else ""
