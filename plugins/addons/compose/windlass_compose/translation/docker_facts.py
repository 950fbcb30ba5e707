"""What Docker has of a project on this machine."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from windlass import Obj

NEW_VOLUMES = "WINDLASS_COMPOSE_NEW_VOLUMES"
"""The variable with which a user declares that a Docker that cannot be inspected has no data to keep."""


@dataclass(frozen=True, slots=True)
class DockerVolume:
    """A volume. `options` are those of the driver `local`, and `obstacle` is why no node can mount it, or ''."""

    name: str
    path: str
    options: Mapping[str, str] = field(default_factory=dict)
    obstacle: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Namesake:
    """A claim of another namespace that stands for one of the project's volumes, and its PersistentVolume."""

    name: str
    claim: Obj
    volume: Obj | None = None


@dataclass(frozen=True, slots=True)
class Container:
    """A container that Compose has created for the project's name or from its directory."""

    name: str
    project: str
    service: str
    is_running: bool = False
    starts_at_boot: bool = False
    is_one_off: bool = False
    volumes: Mapping[str, str] = field(default_factory=dict)
    """The names of its volumes, by the path in the container."""
    written: Sequence[str] = ()
    """The names of the volumes and the host's paths that it may write to."""
    ports: Sequence[str] = ()
    """The host's ports, as in `8080/tcp`."""
    started: datetime | None = None


@dataclass(frozen=True, slots=True)
class Docker:
    """The project's volumes and containers in this machine's Docker."""

    node: Obj | None = None
    volumes: Mapping[str, DockerVolume] = field(default_factory=dict)
    containers: Sequence[Container] = ()
    has_responded: bool = False
    read_problem: str = ""
    """Why Docker could not be read completely, so that it may have further volumes and containers. Otherwise ''."""
    persistent_volumes: Mapping[str, Obj] = field(default_factory=dict)
    """The PersistentVolumes that stand for Docker volumes, of all projects."""
    namesakes: Sequence[Namesake] = ()
    docker_nodes: Sequence[str] = ()
    """The cluster's nodes that run their pods with Docker."""
    may_hide_data: bool = False
    """Whether this machine's own Docker may have data that was not seen, so that a new volume is an error."""


def runs_docker(node: Obj | None) -> bool:
    """Return whether a node runs its pods with Docker."""
    info = ((node or {}).get("status") or {}).get("nodeInfo") or {}
    return str(info.get("containerRuntimeVersion", "")).startswith("docker:")
