"""What a worker remembers about the machine on which it last ran. A copy of its disk has the original's record.

This is not in `cluster.json`, because the preceding release rejects unknown fields there.
"""

import json
import socket
from contextlib import suppress
from dataclasses import asdict, dataclass, fields
from typing import Self

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.plugin.hostfs.files import read_or_empty
from windlass.serving.own_address import outgoing_address
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import host_network

MACHINE_FILE = "machine.json"


@dataclass(frozen=True, slots=True)
class Machine:
    """`host_name` and `machine_id` move with the disk. `uuid` and `mac` stay with the hardware, and are '' if unknown.

    `follows_address`: `join` chose the Node address. None if that was not recorded.
    `is_copy`: this machine has seen another one run its Node.
    """

    host_name: str = ""
    machine_id: str = ""
    uuid: str = ""
    mac: str = ""
    follows_address: bool | None = None
    is_copy: bool = False

    @classmethod
    def observe(cls, node: Cluster, *, follows_address: bool | None) -> Self:
        """Describe this machine, which has the node's address or reaches the cluster through a NAT."""
        address = outgoing_address() if node.has_private_address else node.node_ip
        mac = ""
        with suppress(ConfigError):  # a simulated node needs no `ip`
            mac = host_network.hardware_address(address)
        return cls(
            host_name=socket.gethostname(),
            machine_id=read_or_empty("/etc/machine-id").strip(),
            uuid=read_or_empty("/sys/class/dmi/id/product_uuid").strip(),
            mac=mac,
            follows_address=follows_address,
        )

    @classmethod
    def load(cls, data_dir: DataDir) -> Self:
        """Return the record, which is empty if there is none."""
        with suppress(OSError, ValueError, TypeError):
            known = dict(json.loads((data_dir.root / MACHINE_FILE).read_bytes()))
            return cls(**{field.name: known[field.name] for field in fields(cls) if field.name in known})
        return cls()

    def save(self, data_dir: DataDir) -> None:
        """Write the record, unless it is unchanged."""
        if self != self.load(data_dir):
            write_private(data_dir.root / MACHINE_FILE, json.dumps(asdict(self)).encode())

    @property
    def is_known(self) -> bool:
        """Whether this is more than an empty record."""
        return bool(self.host_name)

    def has_hardware_of(self, other: Machine) -> bool:
        """Return whether both are the same hardware. If nothing identifies it, the names decide."""
        if not (self.uuid or self.mac or other.uuid or other.mac):
            return self.has_names_of(other)
        return (self.uuid, self.mac) == (other.uuid, other.mac)

    def has_names_of(self, other: Machine) -> bool:
        """Return whether both are the same installation, as after a disk was moved."""
        return (self.host_name, self.machine_id) == (other.host_name, other.machine_id)
