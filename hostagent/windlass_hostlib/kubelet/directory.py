"""The kubelet's directory, in which drivers expect their sockets and mounts. Everything here blocks.

A machine has one such directory, and it may belong to a real kubelet or to another node. A node therefore claims it
with a file before the first change. That file also lists what the node has to undo.
"""

import json
import os
import stat
import threading
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import NamedTuple, Self

from windlass.apimachinery.types import ObjView
from windlass.errors import WindlassError
from windlass.files import atomic_file, write_atomically
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import read_or_empty

REGISTRY = "plugins_registry"
PLUGINS = "plugins"
PODS = "pods"
CLAIM_FILE = "windlass.json"
CLAIMED_AS = "claimed-as"
"""A file in the node's state with the path that is in its claim. A copy of the state takes the claim over with it."""
KUBELET_FILES = ("cpu_manager_state", "memory_manager_state", "config.yaml", "pki")
"""A kubelet writes the first two at every start. kubeadm writes the others before that."""

# Two links to a socket that a node serves in a subdirectory. The first shows that the second is not a kubelet's.
OWN_SOCKET = ".windlass.sock"
KUBELET_SOCKET = "kubelet.sock"

MS_REC = 1 << 14
MS_SHARED = 1 << 20
_CLAIMING = threading.Lock()
"""Several drivers of a node change the same claim."""


@dataclass(frozen=True, slots=True)
class User:
    """A kind of program that needs the directory.

    It names the section with its `kubelet_dir`, and the error that callers expect.
    """

    title: str
    section: str
    error: type[WindlassError]

    @property
    def advice(self) -> str:
        """What to do if the directory is taken."""
        return f"set kubelet_dir in [plugins.config.{self.section}], and use that path in the drivers' manifests"


class Socket(NamedTuple):
    """A registration socket. A registrar that restarts creates a different one at the same path."""

    path: str
    inode: int
    created_ns: int


@dataclass(frozen=True, slots=True)
class Claim:
    """The node that uses the directory, the directories that it created, and whether it added a mount."""

    node: str
    state_dir: str
    created: list[str]
    mounted: bool = False


def read_claim(root: Path) -> Claim | None:
    """Return the claim on a directory, or None."""
    with suppress(ValueError, TypeError):
        return Claim(**json.loads(read_or_empty(root / CLAIM_FILE)))
    return None


def conflict(root: Path, own_dir: Path) -> str:
    """Return who else uses a directory, or ''. The claims of nodes whose state is in `own_dir` do not count."""
    if found := next((name for name in KUBELET_FILES if os.path.lexists(root / name)), None):
        return f"{root} belongs to a kubelet: it contains {found}"
    claim = read_claim(root)
    if claim and not _is_own(claim, own_dir) and os.path.lexists(claim.state_dir):
        return f"{root} is used by node {claim.node} on this machine"
    return ""


def _is_own(claim: Claim, own_dir: Path) -> bool:
    return Path(claim.state_dir).is_relative_to(own_dir) or read_or_empty(own_dir / CLAIMED_AS) == claim.state_dir


def find_sockets(root: Path) -> Iterator[Socket]:
    """Yield the registration sockets. As in the kubelet, they may be in subdirectories, and hidden ones are ignored."""
    for parent, _, names in os.walk(root / REGISTRY):
        for path in (Path(parent, name) for name in names if not name.startswith(".")):
            with suppress(OSError):
                found = path.lstat()
                if stat.S_ISSOCK(found.st_mode):
                    yield Socket(str(path), found.st_ino, found.st_mtime_ns)


def has_own_socket(folder: Path) -> bool:
    """Return whether a subdirectory's `kubelet.sock` was created by a node, and not by a kubelet."""
    with suppress(OSError):
        return os.path.samestat((folder / OWN_SOCKET).lstat(), (folder / KUBELET_SOCKET).lstat())
    return False


def remove_own_socket(folder: Path) -> None:
    """Remove the socket that a node has served in a subdirectory. Raises OSError."""
    if has_own_socket(folder):
        (folder / KUBELET_SOCKET).unlink()
    (folder / OWN_SOCKET).unlink(missing_ok=True)


def host_paths(spec: ObjView) -> dict[str, Path]:
    """Return the path of each hostPath volume in a pod spec, by the volume's name. Pure."""
    volumes = spec.get("volumes") or ()
    return {volume["name"]: Path(volume["hostPath"]["path"]) for volume in volumes if volume.get("hostPath")}


def is_driver_pod(pod: ObjView, root: Path) -> bool:
    """Return whether a pod serves sockets in the directory or mounts volumes there.

    One that only reads it does not. Pure.
    """
    spec = pod["spec"]
    propagated = {
        mount["name"]
        for container in (*(spec.get("initContainers") or ()), *spec["containers"])
        for mount in container.get("volumeMounts") or ()
        if mount.get("mountPropagation") == "Bidirectional"
    }
    return any(
        path.is_relative_to(root / part)
        for name, path in host_paths(spec).items()
        for part in (("",) if name in propagated else (REGISTRY, PLUGINS))
    )


class KubeletDirectory:
    """The directory as one node uses it. The node's `state_dir` identifies it, because node names need not differ."""

    def __init__(self, root: Path, state_dir: Path, node_name: str, user: User) -> None:
        self.root = root
        self.node_name = node_name
        self._user = user
        self.state_dir = state_dir.absolute()

    @classmethod
    def of_device_driver(cls, root: Path, state_dir: Path, node_name: str, user: User) -> Self:
        """Return the directory for the device driver that has `state_dir`. All drivers of a node share one claim."""
        # Stored claims identify a node by the state of its CSI plugin, whose cleanup releases them.
        return cls(root, state_dir.parent.parent / "volumes" / "csi", node_name, user)

    def sockets(self) -> set[Socket]:
        """Return the registration sockets; none if they are meant for a kubelet or another node."""
        return set() if conflict(self.root, self.state_dir) else set(find_sockets(self.root))

    def problem(self) -> str:
        """Return why this node cannot use the directory and what to do about it, or ''."""
        cause = conflict(self.root, self.state_dir)
        return cause and self.describe(cause)

    def describe(self, cause: str) -> str:
        """Return the message for a reason why this node cannot use the directory."""
        return f"{self._user.title} cannot run on node {self.node_name}, because {cause}; {self._user.advice}"

    def claim(self, names: Sequence[str] = (REGISTRY, PLUGINS, PODS), *, shared: bool = False) -> None:
        """Claim the directory and create these subdirectories. Safe to repeat. Raises the user's error and OSError.

        With `shared`, also put it on a shared mount, so that the mounts in a driver's container reach the node.
        """
        with _CLAIMING:
            if problem := self.problem():
                raise self._user.error(problem)
            root = os.path.realpath(self.root)
            former = read_claim(self.root)
            folders = [self.root, *(self.root / name for name in names)]
            must_mount = shared and not mounts.is_shared(root)
            # A node whose data was deleted without a cleanup leaves what it had to undo to this one.
            missing = [str(folder) for folder in folders if not folder.exists()]
            created = list(dict.fromkeys([*(former.created if former else ()), *missing]))
            claim = Claim(self.node_name, str(self.state_dir), created, must_mount or bool(former and former.mounted))
            self.state_dir.mkdir(parents=True, exist_ok=True, mode=0o700)
            self.root.mkdir(parents=True, exist_ok=True, mode=0o755)
            if claim != former:
                # Synced, because a claim that a power failure has emptied would lock every node out.
                with atomic_file(self.root / CLAIM_FILE, mode=0o644, sync=True, exclusive=former is None) as file:
                    file.write(json.dumps(asdict(claim)).encode())
            if read_or_empty(self.state_dir / CLAIMED_AS) != claim.state_dir:
                write_atomically(self.state_dir / CLAIMED_AS, claim.state_dir, sync=True)
            for folder in folders:
                folder.mkdir(exist_ok=True, mode=0o750)
            if must_mount:
                # A mount of its own, which leaves the propagation of the machine's mounts unchanged.
                mounts.mount(root, root, flags=mounts.MS_BIND | MS_REC)
                mounts.mount("none", root, flags=MS_SHARED | MS_REC)

    def release(self) -> None:
        """Undo `claim`. The drivers' files stay, and so do mounts of theirs. Raises OSError."""
        claim = read_claim(self.root)
        root = os.path.realpath(self.root)
        if claim is None or not _is_own(claim, self.state_dir):
            return
        for socket in self.root.glob(f"*/{OWN_SOCKET}"):
            remove_own_socket(socket.parent)
        found = [mount.path for mount in mounts.mounts_at_or_below(root)]
        if claim.mounted and root in found:
            if set(found) != {root}:
                return  # the claim stays too, so that a later cleanup removes the mount
            mounts.unmount(root)
        (self.root / CLAIM_FILE).unlink()
        (self.state_dir / CLAIMED_AS).unlink(missing_ok=True)
        for folder in reversed(claim.created):
            with suppress(OSError):
                Path(folder).rmdir()
