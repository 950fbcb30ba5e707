"""What the translation needs besides the model, and what it returns."""

import json
import stat
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from enum import Enum, IntEnum, StrEnum, auto
from typing import Protocol, Self

from windlass import Obj, WindlassError
from windlass.objects import annotations_of
from windlass.plugin.interfaces.compose_keys import ComposeKey
from windlass_compose.translation.docker_facts import Docker
from windlass_kinds.objects.local_storage import LOCAL_PROVISIONERS

HOST_CLAIM = "host--anchor"
"""Keeps the users of host paths on one node, if the project was not applied on a node."""

EVERY_ADDRESS = "0.0.0.0"  # noqa: S104 - what the user publishes


class Edition(IntEnum):
    """The rules of a release. Whatever changes a pod's template applies only from a new edition on; see `editions`."""

    V0_4 = 1
    V0_5 = 2
    V0_7 = 3


LATEST_EDITION = max(Edition)


class TranslationError(WindlassError):
    """A project cannot run in a cluster. Each line of the message names a key and what to do."""


@dataclass(frozen=True, slots=True)
class LocalFile:
    """A file, a directory, or a link with its target as `content`. `name` is '' for the path that was read."""

    name: str
    content: bytes
    mode: int = stat.S_IFREG | 0o644
    owner: tuple[int, int] = (0, 0)


class Contents(Enum):
    """What is at a path: nothing, an empty directory, a directory with files, or a single file."""

    MISSING = auto()
    EMPTY = auto()
    FILES = auto()
    FILE = auto()


@dataclass(frozen=True, slots=True)
class LocalTree:
    """A file or a directory. `files` is empty if it `is_too_large`."""

    is_directory: bool
    files: Sequence[LocalFile] = ()
    is_too_large: bool = False


class LocalReader(Protocol):
    """The user's files and variables. `directory` is the absolute path of the project."""

    directory: str

    def variable(self, name: str) -> str | None:
        """Return a variable's value, or None if it is not set."""
        ...

    def contents(self, path: str) -> Contents:
        """Return what is at a path."""
        ...

    def resolve(self, path: str) -> str:
        """Return a path without symbolic links."""
        ...

    def read(self, path: str, max_bytes: int) -> LocalTree | None:
        """Return a file, or a directory and all below it. Return None if the path does not exist. Raises OSError."""
        ...

    def is_encrypted(self, path: str) -> bool:
        """Return whether sops has encrypted a file, or one below a directory."""
        ...

    def decrypt(self, path: str) -> bytes:
        """Return the plaintext of such a file. Raises OSError and ConfigError."""
        ...


class Kind(StrEnum):
    """Where the files of a mount are. The values are those of the setting `storage`."""

    NODE = "node"
    CLAIM = "claim"
    COPY = "copy"
    WRITABLE_COPY = "writable-copy"


@dataclass(frozen=True, slots=True)
class Storage:
    """An entry in the record of a project's storage. A real path is one that is mounted from a node, not copied.

    - `node`, `path`: the place of a real path. Without a node, it is on that of the project's anchor claim.
    - `digest`: the content of a real path that is configuration, so that a change redeploys its readers.
    - `is_legacy`: a copy from before storage was recorded, which everybody can read and nobody can write.
    - `was_writable`: a service could write to the real path, so it may have data.
    - `deployed_files`: the digest of a writable real path's files when it was first mounted. It may be missing.
    - `behind_link`: where the real path was at the last apply, if the project was reached through a link.
    - `release`: changes when the real path follows the project, which redeploys its readers.
    - `has_spare`: the node mounts a copy while the real path is missing.
    - `is_saved`: it has no spare, but a copy for backups, which becomes one when the cluster is restored.
    """

    kind: Kind
    node: str = ""
    path: str = ""
    digest: str = ""
    is_legacy: bool = False
    was_writable: bool = False
    behind_link: str = ""
    release: str = ""
    has_spare: bool = False
    deployed_files: str = ""
    is_saved: bool = False


@dataclass(frozen=True, slots=True)
class Deployed:
    """The project's workloads and pods, the claims of its namespace by name, and the record of its storage."""

    workloads: Sequence[Obj] = ()
    claims: Mapping[str, Obj] = field(default_factory=dict)
    storage: Mapping[str, Storage] = field(default_factory=dict)
    pods: Sequence[Obj] = ()

    def node_of(self, claim: str) -> str:
        """Return the only node that can use a claim, or '' if there is no such node yet."""
        annotations = annotations_of(self.claims[claim]) if claim in self.claims else {}
        is_local = annotations.get("volume.kubernetes.io/storage-provisioner", "") in LOCAL_PROVISIONERS
        return annotations.get("volume.kubernetes.io/selected-node", "") if is_local else ""


@dataclass(frozen=True, slots=True)
class ImageFacts:
    """What the `image` of a service is and declares. `healthcheck` has Compose's keys, and `ports` are those for TCP.

    - `other_ids`: the images that other nodes have under the same name.
    - `is_pinned`: the pods name the `id`, so that another one replaces them.
    - `unsaved`: the `volumes` whose data only a running container has.
    """

    image: str
    id: str = ""
    volumes: Sequence[str] = ()
    healthcheck: Obj = field(default_factory=dict)
    ports: Sequence[int] = ()
    command: Sequence[str] = ()
    shell: Sequence[str] = ()
    other_ids: Sequence[str] = ()
    is_pinned: bool = False
    unsaved: Sequence[str] = ()

    def to_record(self) -> str:
        """Return the value of the workload's annotation."""
        return json.dumps({key: value for key, value in asdict(self).items() if value and key != "unsaved"})

    @classmethod
    def from_record(cls, text: str) -> Self | None:
        """Read that value, or return None if it is damaged. A later release may have added keys."""
        try:
            return cls(**{key: value for key, value in json.loads(text).items() if key in cls.__annotations__})
        except ValueError, TypeError, AttributeError:
            return None


@dataclass(frozen=True, slots=True)
class HostPort:
    """A claim to a port of the nodes. `owner` says who has it and how to free it, or is '' if the project may use it.

    `service` is the object name of the project's own service that has it.
    """

    address: str
    owner: str
    service: str = ""


@dataclass(frozen=True, slots=True)
class Facts:
    """The facts that were read from the cluster, Docker and the images, and the options of one translation.

    Without a client, as in the API server, there are no facts.
    """

    deployed: Deployed = field(default_factory=Deployed)
    images: Mapping[str, ImageFacts] = field(default_factory=dict)
    """By service, as far as they are known."""
    is_preliminary: bool = False
    """The images are yet to be inspected, so nothing is rejected for want of their facts."""
    renewed: Collection[str] = ()
    """The services that get empty anonymous volumes."""
    pruned: Collection[str] = ()
    """The object names of the services that the apply removes."""
    node: str = ""
    """The node that has this machine's files, if the project may mount them."""
    is_take_over: bool = False
    docker: Docker | None = None
    ports: Mapping[tuple[int, str], Sequence[HostPort]] = field(default_factory=dict)
    """The claims to the ports that the project publishes, by number and protocol, the oldest first."""
    rerun: Collection[str] = ()
    """The services that get a new attempt even if they are unchanged."""
    retries: bool = True
    """The option `retry`."""
    traefik: bool | None = None
    """The option `traefik`, if the user has given it."""
    retranslated: Collection[str] = ()
    """The services that get the latest edition even if they are unchanged, or `*`."""
    wants_spares: bool = False
    """New read-only paths of the project get spare copies."""
    limits_labels: bool = False
    """The project sets SELinux labels, and the namespace's Pod Security allows only those of `baseline`."""
    plugin_keys: Sequence[ComposeKey] = ()

    def is_on(self, storage: Storage) -> bool:
        """Return whether this machine is the node of a real path."""
        return bool(self.node) and self.node == (storage.node or self.deployed.node_of(HOST_CLAIM) or self.node)


@dataclass(frozen=True, slots=True)
class Translation:
    """The manifests in the order in which to apply them, and the warnings, each of which starts with a key."""

    manifests: list[Obj]
    warnings: list[str]
    uploads: Mapping[str, Obj] = field(default_factory=dict)
    """The data of the Secrets whose manifests have none, by name."""
    spares: Mapping[str, Storage] = field(default_factory=dict)
    """The real paths whose spare copies belong into Secrets, by their names."""
