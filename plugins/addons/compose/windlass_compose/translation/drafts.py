"""The state of a translation: the project, and for each service the pod that is being assembled."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cached_property

from windlass import Obj
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL
from windlass_compose.names import object_name
from windlass_compose.translation.inputs import (
    LATEST_EDITION,
    Edition,
    Facts,
    HostPort,
    ImageFacts,
    LocalReader,
    Storage,
    TranslationError,
)

MAX_VALUES = 200_000
"""A usual service needs about 500, and each port about 15 more."""
CHARACTERS_PER_VALUE = 32
MAX_NAMED_REPLICAS = 100
SHARING = ("service:", "container:")
"""The values of `network_mode`, `pid` and `ipc` that refer to another service start with these."""


@dataclass(slots=True)
class Budget:
    """Counts the values that a translation generates or uses again. A small file can multiply aliases by ports."""

    spent: int = 0

    def charge(self, key: str, value: object) -> None:
        """Count JSON data, and stop as soon as it is too much. Raises TranslationError that names the key."""
        pending = [value]
        while pending:
            item = pending.pop()
            self.spent += 1
            if isinstance(item, str):
                self.spent += len(item) // CHARACTERS_PER_VALUE
            elif isinstance(item, dict):
                self.spent += sum(map(len, item)) // CHARACTERS_PER_VALUE
                pending += item.values()
            elif isinstance(item, list):
                pending += item
            if self.spent > MAX_VALUES:
                raise TranslationError(
                    f"{key}: the project expands to more than {MAX_VALUES:,} values; "
                    "use fewer aliases, ports, mounts, hooks or dependencies, or split the project"
                )


@dataclass
class Project:
    """A model, and what its services share. Errors are collected, so that one attempt reports all of them.

    `volume_claims` has the claim's name for each volume's key, and `secret_bytes` is the size of all Secrets.
    Everything else that is generated or used again is charged to `budget`. `storage` is the record of where the
    project's data is, with the entries of earlier applies. `archives` has the Secrets with copied files by name, and
    `uploads` the data that their manifests lack. `editions` has those other than the latest, by object name.
    """

    model: Obj
    namespace: str
    local: LocalReader | None
    facts: Facts = field(default_factory=Facts)
    drafts: dict[str, Draft] = field(default_factory=dict)
    claims: dict[str, Obj] = field(default_factory=dict)
    volume_claims: dict[str, str] = field(default_factory=dict)
    host_ports: dict[tuple[int, str], list[HostPort]] = field(default_factory=dict)
    storage: dict[str, Storage] = field(default_factory=dict)
    archives: dict[str, Obj] = field(default_factory=dict)
    uploads: dict[str, Obj] = field(default_factory=dict)
    secret_bytes: int = 0
    budget: Budget = field(default_factory=Budget)
    warnings: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    spares: dict[str, Storage] = field(default_factory=dict)
    editions: dict[str, Edition] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.storage.update(self.facts.deployed.storage)

    def warn(self, key: str, text: str) -> None:
        """Record that a key has less effect than in Compose."""
        self.budget.charge(key, [key, text])
        self.warnings.append(f"{key}: {text}")

    def reject(self, key: str, text: str) -> None:
        """Record that a key keeps the project from running."""
        self.budget.charge(key, [key, text])
        self.errors.append(f"{key}: {text}")

    def definition(self, section: str, name: str) -> Obj:
        """Return a top-level volume, network, secret or config."""
        found: Obj = (self.model.get(section) or {}).get(name) or {}
        self.budget.charge(f"{section}.{name}", found | {"content": None})  # that becomes a Secret
        return found

    @property
    def labels(self) -> dict[str, str]:
        """The labels of all objects."""
        return {PROJECT_LABEL: object_name(self.model["name"])}

    def manifest(self, api_version: str, kind: str, name: str, *, key: str = "services", **fields: object) -> Obj:
        """Return an object in the project's namespace. `key` is blamed if the budget does not cover it."""
        metadata = {"name": name, "namespace": self.namespace, "labels": self.labels}
        manifest = {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}
        self.budget.charge(key, metadata if kind == "Secret" else manifest)
        return manifest


@dataclass
class Draft:
    """One service. `source` is its part of the model, and `objects` are those that precede its workload.

    - `is_one_off`: it becomes a Job.
    - `stops_first`: an old pod must have stopped before a new one starts.
    - `writes`: it has a writable volume.
    - `peers`: what a plugin's key lets it reach outside its networks.
    - `http_ports`: the ports to which Ingresses lead.
    - `host`, `guests`: the service in whose pod it runs, or the services that run in its pod.
    - `node`: the node that has its data, if it must run there.
    """

    project: Project
    name: str
    source: Obj
    container: Obj = field(default_factory=dict)
    pod: Obj = field(default_factory=dict)
    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    objects: list[Obj] = field(default_factory=list)
    peers: list[Obj] = field(default_factory=list)
    http_ports: list[int] = field(default_factory=list)
    is_one_off: bool = False
    stops_first: bool = False
    saved_paths: dict[str, str] = field(default_factory=dict)
    writes: bool = False
    host: Draft | None = field(default=None, compare=False)
    guests: list[Draft] = field(default_factory=list, compare=False)
    node: str = ""

    @cached_property
    def object_name(self) -> str:
        """The name of its Deployment and container, and the start of its other objects' names."""
        return object_name(self.name)

    @property
    def edition(self) -> Edition:
        """The rules for its template. An edit raises it, so it must not decide where data is."""
        return self.project.editions.get(self.object_name, LATEST_EDITION)

    @property
    def selector(self) -> dict[str, str]:
        """The labels that select its pods."""
        return {**self.project.labels, SERVICE_LABEL: self.object_name}

    @property
    def replicas(self) -> int:
        """The number of its pods."""
        replicas = self.source.get("scale", self.section("deploy").get("replicas"))
        return 1 if replicas is None else int(replicas)

    @property
    def is_global(self) -> bool:
        """Whether it runs on every node."""
        return self.section("deploy").get("mode") == "global" and not self.is_one_off

    @property
    def image(self) -> ImageFacts | None:
        """What its image declares. None if that is unknown, or if obeying it would discard a container's data."""
        image = self.project.facts.images.get(self.name)
        return None if image and image.unsaved and self.name not in self.project.facts.renewed else image

    @property
    def container_names(self) -> list[str]:
        """The names that Docker would give to its containers."""
        name = self.source.get("container_name")
        if name:
            return [name]
        numbers = range(1, min(self.replicas, MAX_NAMED_REPLICAS) + 1)
        return [f"{self.project.model['name']}-{self.name}-{number}" for number in numbers]

    @property
    def borrows_network(self) -> bool:
        """Whether it uses the network stack of another service, and so has no address or name of its own."""
        return str(self.source.get("network_mode")).startswith(SHARING)

    def section(self, *keys: str) -> Obj:
        """Return a nested mapping of the service, or an empty one."""
        found = self.source
        for key in keys:
            found = found.get(key) or {}
        return found

    def dependents(self, condition: str) -> Iterator[Draft]:
        """Yield the services that wait for this one with a condition."""
        for other in self.project.drafts.values():
            if other.section("depends_on", self.name).get("condition") == condition:
                yield other

    def warn(self, key: str, text: str) -> None:
        """Warn about a key of the service."""
        self.project.warn(f"services.{self.name}.{key}", text)

    def reject(self, key: str, text: str) -> None:
        """Reject a key of the service."""
        self.project.reject(f"services.{self.name}.{key}", text)

    def can_stay_on(self, node: str) -> bool:
        """Return whether `deploy` lets all of the service's pods run on a node."""
        placement = self.section("deploy", "placement")
        constraints = {"".join(text.split()) for text in placement.get("constraints") or ()}
        chosen = {text.partition("==")[2] for text in constraints if text.startswith("node.hostname==")}
        is_spread = self.is_global or (str(placement.get("max_replicas_per_node")) == "1" and self.replicas > 1)
        return not is_spread and chosen <= {node} and f"node.hostname!={node}" not in constraints

    def pin(self, node: str, key: str) -> None:
        """Keep the service on the node that has the data of one of its keys."""
        if self.node not in ("", node):
            self.reject(key, f"it needs data on the nodes {self.node} and {node}; move the data to one of them")
        elif not self.can_stay_on(node):
            self.reject(key, f"its data is on the node {node}; remove what `deploy` says about other nodes")
        self.node = node

    def charge(self, value: object) -> None:
        """Charge JSON data to the project's budget. Raises TranslationError."""
        self.project.budget.charge(f"services.{self.name}", value)

    def manifest(self, api_version: str, kind: str, name: str, **fields: object) -> Obj:
        """Return an object that exists only for this service."""
        manifest = self.project.manifest(api_version, kind, name, key=f"services.{self.name}", **fields)
        manifest["metadata"]["labels"] = self.selector
        return manifest

    def add_volume(self, source: Obj) -> str:
        """Add a volume to the pod unless it has it, and return its name."""
        self.charge(source)
        volumes = self.pod.setdefault("volumes", [])
        for volume in volumes:
            if volume == {"name": volume["name"], **source} and "emptyDir" not in source:
                return str(volume["name"])
        name = f"volume-{len(volumes) + 1}"
        volumes.append({"name": name, **source})
        return name

    def mount(self, source: Obj, target: str, *, read_only: bool = False, sub_path: str = "") -> Obj:
        """Mount a volume in the container, in place of an earlier mount at that path. Return the mount."""
        mount: Obj = {"name": self.add_volume(source), "mountPath": target}
        if read_only:
            mount["readOnly"] = True
        if sub_path:
            mount["subPath"] = sub_path
        others = [other for other in self.container.get("volumeMounts", ()) if other["mountPath"] != target]
        self.container["volumeMounts"] = [*others, mount]
        return mount
