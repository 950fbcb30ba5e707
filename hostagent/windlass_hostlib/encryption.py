"""What `windlass up`, the API server and the nodes exchange about the encrypted network.

`up` writes the `Setting` into a ConfigMap. The API server copies it into each Node, where the node cannot change it.
Each node responds with a `Report` in its own Node, and keeps the state of its tunnels in a file.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Any, NamedTuple

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import ObjView
from windlass.caches import bounded_cache
from windlass.plugin.hostfs.files import read_or_empty

NAMESPACE = "kube-system"
CONFIG_MAP = "windlass-encryption"
KEY = "setting"
SETTING = "windlass.dev/encryption"
"""On a Node: the setting of the encrypted network, copied from that ConfigMap."""
REPORT = "windlass.dev/wireguard"
"""On a Node: its public key and addresses."""
TRUSTED = "windlass.dev/trusted-network"
"""On that namespace, with the value `true`: the administrator accepts clear text between all nodes."""
DEFAULT_PORT = 8473

# In the state directory of the node's network.
DIRECTORY = "wireguard"
TUNNELS = "tunnels.json"


class Stage(StrEnum):
    """The steps between the plain and the encrypted network. Nodes that are one step apart still reach each other."""

    OFF = "off"
    PREPARED = "prepared"
    """The tunnels are up, and carry only probes."""
    SWITCHED = "switched"
    """Nodes send through the tunnels, and still accept plain traffic."""
    ON = "on"


@dataclass(frozen=True, slots=True)
class Setting:
    """A node gets a new key when `rotation` changes.

    TCP to and from `plain_ports` has TLS or SSH, and needs no tunnel.
    """

    stage: Stage = Stage.OFF
    rotation: int = 0
    plain_ports: Sequence[int] = ()

    @classmethod
    def parse(cls, text: str) -> Setting:
        """Read a setting. One that is damaged, or from a newer release, must not turn encryption off."""
        if not text:
            return cls()
        try:
            values = json.loads(text)
            ports = tuple(port for port in map(int, values["plain_ports"]) if 0 < port < 65535)
            return cls(Stage(values["stage"]), int(values["rotation"]), ports)
        except ValueError, KeyError, TypeError:
            return cls(Stage.ON, 0, (22, 6443))

    def __str__(self) -> str:
        return json.dumps(asdict(self))


@dataclass(frozen=True, slots=True)
class Report:
    """What a node publishes. Other nodes must not trust its content."""

    key: str = ""
    port: int = DEFAULT_PORT
    is_private: bool = False
    """Whether its Node address exists only inside the tunnels."""
    addresses: Sequence[str] = ()
    """Where its machine may be reached."""
    relays: Sequence[str] = ()
    """The relays that it reaches directly."""
    seen: Mapping[str, Sequence[Any]] = field(default_factory=dict)
    """Of a relay: the address and the port of each node whose packets a NAT has changed."""
    applied: str = ""
    """The setting that is in effect."""
    problem: str = ""
    """Why it cannot apply the next one, or while it is prepared, which tunnels are not up."""

    def __str__(self) -> str:
        return json.dumps(asdict(self))


def setting_of(node: ObjView) -> Setting:
    """Return what a node is to do."""
    return Setting.parse(annotations_of(node).get(SETTING, ""))


def report_of(node: ObjView) -> Report:
    """Return a node's report. It is empty if the node has none, or if a value has the wrong type."""
    return _parse_report(annotations_of(node).get(REPORT, ""))


@bounded_cache(1024)
def _parse_report(text: str) -> Report:
    try:
        given = json.loads(text)
        values = {name: given.get(name, default) for name, default in json.loads(str(Report())).items()}
    except ValueError, AttributeError, RecursionError:
        return Report()
    is_typed = all(type(values[name]) is type(default) for name, default in json.loads(str(Report())).items())
    return Report(**values) if is_typed else Report()


class Tunnel(NamedTuple):
    """The state of the tunnel to a peer.

    `handshake` is in Unix seconds, or 0. `tried` are the endpoints of direct paths.
    """

    peer: str
    is_up: bool
    endpoint: str
    relay: str
    handshake: int
    tried: Sequence[str]


def read_tunnels(state_dir: Path) -> list[Tunnel]:
    """Return the tunnels of the node whose network has this state directory."""
    try:
        return [Tunnel(*row) for row in json.loads(read_or_empty(state_dir / DIRECTORY / TUNNELS))]
    except ValueError, TypeError:
        return []
