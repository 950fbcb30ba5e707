"""The checks of `windlass doctor`. None of them fails: a cluster works without CSI drivers."""

import socket
from collections.abc import Iterator
from pathlib import Path

from windlass import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import short_path
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_hostlib.kubelet.directory import REGISTRY, User, conflict, find_sockets, read_claim

CSI = User("CSI drivers", "windlass-storage-csi", VolumeDriverError)
CHECK = "csi"
CONNECT_SECONDS = 2.0


def check(root: Path, data_dir: Path) -> Iterator[Finding]:
    """Check that the cluster in `data_dir` can use the kubelet's directory, and that the drivers in it respond."""
    if problem := conflict(root, data_dir.absolute()):
        yield Finding(Level.SKIPPED, CHECK, f"CSI drivers cannot be installed, because {problem}", CSI.advice)
        return
    claim = read_claim(root)
    if claim is None or not (root / REGISTRY).exists():  # device plugins claim the directory too
        yield Finding(Level.OK, CHECK, f"no CSI driver uses {root}")
        return
    if claim.mounted and not mounts.is_shared(str(root)):
        detail = f"{root} is no longer a shared mount, so pods do not see the volumes that drivers mount"
        yield Finding(Level.WARNING, CHECK, detail, "run `windlass down` and `windlass up`")
    paths = sorted(found.path for found in find_sockets(root))
    if not paths:
        detail = f"no CSI driver has registered on node {claim.node}"
        yield Finding(Level.WARNING, CHECK, detail, "see the log of the driver's container node-driver-registrar")
    yield from map(_check_socket, paths)


def _check_socket(path: str) -> Finding:
    try:
        with socket.socket(socket.AF_UNIX) as probe, short_path(Path(path)) as address:
            probe.settimeout(CONNECT_SECONDS)
            probe.connect(address)
    except OSError as error:
        fix = "check the driver's pod; if the driver was uninstalled, remove the socket"
        return Finding(Level.WARNING, CHECK, f"{path} does not respond: {error.strerror or error}", fix)
    return Finding(Level.OK, CHECK, f"{path} responds")
