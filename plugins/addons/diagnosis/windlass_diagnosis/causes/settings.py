"""A container's variables and mounts, with the contents of their ConfigMaps and Secrets."""

import base64
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice
from typing import Any, NamedTuple

from windlass import Obj, ObjView
from windlass.apis.resources import CONFIGMAPS, SECRETS, SERVICES
from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.formats import wording_of
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import labels_text

RESOURCES = {"ConfigMap": CONFIGMAPS, "Secret": SECRETS}
MAX_TEXT_LENGTH = 32 * 1024
"""Of a container's command and variables together, and of its files together, this much is searched."""
MAX_ITEMS = 500
"""Of variables, volumes and files, each."""
_REFERENCE = re.compile(r"\$[({]?(\w{1,100})[)}]?")


class Source(NamedTuple):
    """A ConfigMap or Secret in the pod's namespace."""

    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


class Value(NamedTuple):
    """The text of a variable or a file. It is None if it is unknown, and has no source if it is in the spec."""

    text: str | None
    source: Source | None = None


class Mount(NamedTuple):
    """A mounted volume. `files` has those from ConfigMaps and Secrets by their path in the volume, if known."""

    spec: Obj
    volume: Obj
    files: Mapping[str, Value] | None

    @property
    def path(self) -> str:
        """Where it is mounted."""
        return posixpath.normpath(str(self.spec["mountPath"]))

    @property
    def title(self) -> str:
        """Its name in a sentence."""
        return f"volume {self.spec['name']}"

    @property
    def is_projected(self) -> bool:
        """Whether the node writes its files, which makes it read-only."""
        return bool({"configMap", "secret", "projected", "downwardAPI"} & self.volume.keys())

    def contents(self) -> dict[str, Value]:
        """Return the known files by their path in the container."""
        files = self.files or {}
        sub_path = self.spec.get("subPath")
        inside = {name: value for name, value in files.items() if not sub_path or is_within(name, sub_path)}
        return {posixpath.normpath(f"{self.path}/{name.removeprefix(sub_path or '')}"): inside[name] for name in inside}


@dataclass
class Settings:
    """What a container was given, as far as the caller may read it."""

    container: Container
    cluster: ClusterReader
    data: Mapping[Source, Mapping[str, str] | None]
    """Of all ConfigMaps and Secrets of the pod. None if one does not exist, and absent if it cannot be read."""
    log: Sequence[str] = ()
    public: Sequence[object] = ()
    """The names, ports and selectors of the namespace's Services, if the caller may read them."""
    plain_secrets: Collection[str] = ()
    """The Secrets that a manifest format has generated for ordinary settings."""
    variables: dict[str, Value] = field(init=False)
    mounts: list[Mount] = field(init=False)

    def __post_init__(self) -> None:
        self.variables = self.variables_of(self.container)
        self.mounts = self.mounts_of(self.container)

    @property
    def pod(self) -> ObjView:
        """The container's pod."""
        return self.container.pod

    @property
    def namespace(self) -> str:
        """The pod's namespace."""
        return str(self.pod["metadata"]["namespace"])

    @property
    def arguments(self) -> list[str]:
        """`command` and `args`."""
        return self.container.arguments

    @cached_property
    def command_line(self) -> str:
        """The arguments as one text, with the variables in it replaced."""
        text = " ".join(self.arguments)[:MAX_TEXT_LENGTH]
        short = {name: value.text for name, value in self.variables.items() if value.text and len(value.text) < 300}
        return _REFERENCE.sub(lambda found: short.get(found[1], found[0]), text)[:MAX_TEXT_LENGTH]

    @cached_property
    def others(self) -> list[Container]:
        """The pod's other containers."""
        return [other for other in containers_of(self.pod) if other.name != self.container.name]

    @cached_property
    def files(self) -> dict[str, Value]:
        """The files from ConfigMaps and Secrets, by their path in the container."""
        return dict(islice((item for mount in self.mounts for item in mount.contents().items()), MAX_ITEMS))

    @cached_property
    def volumes(self) -> dict[str, Obj]:
        """The pod's volumes by name."""
        return {volume["name"]: volume for volume in self.pod["spec"].get("volumes") or ()}

    @cached_property
    def volume_files(self) -> dict[str, dict[str, Value] | None]:
        """The files of each volume, or None if it is not made of ConfigMaps and Secrets that can be read."""
        return {name: self._files_of(volume) for name, volume in islice(self.volumes.items(), MAX_ITEMS)}

    def security(self, name: str) -> Any:
        """Return a field of the container's `securityContext`, or else of the pod's."""
        of_pod = self.pod["spec"].get("securityContext") or {}
        of_container = self.container.spec.get("securityContext") or {}
        return (of_pod | of_container).get(name)

    def mount_at(self, path: str) -> Mount | None:
        """Return the mount that contains a path."""
        around = [mount for mount in self.mounts if is_within(path, mount.path)]
        return max(around, key=lambda mount: len(mount.path), default=None)

    def variables_of(self, container: Container) -> dict[str, Value]:
        """Return the variables of a container of the pod. References in them are left as they are."""
        variables = {}
        for entry in container.spec.get("envFrom") or ():
            for source, _ in _sources(entry, "configMapRef", "secretRef"):
                for key, text in islice((self.data.get(source) or {}).items(), MAX_ITEMS):
                    variables[entry.get("prefix", "") + key] = Value(text, source)
        for entry in container.spec.get("env") or ():
            variables[entry["name"]] = Value(None if entry.get("valueFrom") else entry.get("value", ""))
            for source, reference in _sources(entry.get("valueFrom") or {}, "configMapKeyRef", "secretKeyRef"):
                variables[entry["name"]] = Value((self.data.get(source) or {}).get(reference["key"]), source)
        return dict(list(variables.items())[-MAX_ITEMS:])

    def mounts_of(self, container: Container) -> list[Mount]:
        """Return the mounts of a container of the pod."""
        specs = container.spec.get("volumeMounts") or ()
        return [Mount(spec, self.volumes.get(spec["name"], {}), self.volume_files.get(spec["name"])) for spec in specs]

    def _files_of(self, volume: ObjView) -> dict[str, Value] | None:
        sources = list(volume_sources(volume))
        if not sources or any(source not in self.data for source, _ in sources):
            return None
        files: dict[str, Value] = {}
        for source, reference in sources:
            data = self.data[source] or {}
            keys = {item["path"]: item["key"] for item in reference.get("items") or ()}
            keys = keys or {key: key for key in islice(data, MAX_ITEMS)}
            files |= {path: Value(data[key], source) for path, key in keys.items() if key in data}
        return files


async def read_settings(container: Container, cluster: ClusterReader, log: Sequence[str]) -> Settings:
    """Read the ConfigMaps and Secrets of a container's pod."""
    data = {}
    for source in sources_of(container.pod):
        with cluster.optional():
            obj = await cluster.get(RESOURCES[source.kind], source.name, container.pod["metadata"]["namespace"])
            # Only a deleted pod, which comes from the history, has a `record`.
            if "record" not in container.pod or (obj and _is_unchanged(obj, container)):
                data[source] = None if obj is None else _decoded(obj, source)
    public: list[object] = [container.pod["metadata"]["namespace"]]
    with cluster.optional():
        for service in await cluster.find(SERVICES, container.pod["metadata"]["namespace"]):
            ports = [(port["port"], port.get("targetPort")) for port in service["spec"].get("ports") or ()]
            public += [service["metadata"]["name"], ports, labels_text(service["spec"].get("selector") or {})]
    wording = await wording_of(container.pod, cluster)
    return Settings(container, cluster, data, log, public, wording.plain_secrets if wording else ())


def _is_unchanged(obj: ObjView, container: Container) -> bool:
    """Return whether a deleted container saw an object's current values.

    Values that have been replaced since can neither explain its log nor be hidden in it.
    """
    writes = [entry.get("time") or "" for entry in obj["metadata"].get("managedFields") or ()]
    return bool(max([obj["metadata"]["creationTimestamp"], *writes]) <= (container.last_exit.get("startedAt") or ""))


def sources_of(pod: ObjView) -> list[Source]:
    """Return the ConfigMaps and Secrets that a pod refers to."""
    found = [source for volume in pod["spec"].get("volumes") or () for source, _ in volume_sources(volume)]
    for container in containers_of(pod):
        for entry in container.spec.get("envFrom") or ():
            found += [source for source, _ in _sources(entry, "configMapRef", "secretRef")]
        for entry in container.spec.get("env") or ():
            found += [source for source, _ in _sources(entry.get("valueFrom") or {}, "configMapKeyRef", "secretKeyRef")]
    return list(dict.fromkeys(found))


def volume_sources(volume: ObjView) -> Iterator[tuple[Source, Obj]]:
    """Yield the ConfigMaps and Secrets of a volume, each with the reference to it."""
    for part in (volume, *((volume.get("projected") or {}).get("sources") or ())):
        yield from _sources(part, "configMap", "secret")


def is_within(path: str, directory: str) -> bool:
    """Return whether a path is a directory or is below it."""
    return f"{path}/".startswith(f"{directory.rstrip('/')}/")


def variable_title(name: str, value: Value) -> str:
    """Name a variable and its source."""
    return f"variable {name} from {value.source}" if value.source else f"variable {name}"


def _sources(holder: ObjView, config_map_field: str, secret_field: str) -> Iterator[tuple[Source, Obj]]:
    for kind, name in (("ConfigMap", config_map_field), ("Secret", secret_field)):
        reference = holder.get(name)
        if reference:
            yield Source(kind, reference.get("name") or reference.get("secretName", "")), reference


def _decoded(obj: ObjView, source: Source) -> dict[str, str]:
    data = obj.get("data") or {}
    if source.kind == "ConfigMap":
        return dict.fromkeys(obj.get("binaryData") or (), "") | data
    return {key: base64.b64decode(value or "").decode(errors="replace") for key, value in data.items()}
