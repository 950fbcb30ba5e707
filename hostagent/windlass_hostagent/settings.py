"""What `main.py` gives the agent, after it has read the configuration and built the drivers."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.devices import DeviceDriver
from windlass.plugin.interfaces.dns import DnsDriver
from windlass.plugin.interfaces.lifecycle import ContainerListener
from windlass.plugin.interfaces.policy import PolicyDriver
from windlass.plugin.interfaces.proxy import ProxyDriver
from windlass.plugin.interfaces.pulls import ImageProvider
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass.plugin.node_workers import NodeWorker
from windlass_hostagent.extensions import Extension
from windlass_hostagent.node.lease import DURATION_SECONDS
from windlass_hostagent.node.maintenance import MaintenanceSettings
from windlass_hostagent.pods.context import NodeCapacity
from windlass_hostagent.pods.options import PodOptions


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """The settings and optional drivers of one node.

    `tls` is (certificate, key, client CA); with None the agent runs no HTTPS server, as in a simulation.
    `proxy` forwards Services, and `policies` enforces NetworkPolicies. Each is None without the permissions or tools
    for it. `dns` serves the cluster's DNS, if there is a pod network.
    `probe_nodes` keeps Service traffic away from unreachable nodes.
    `capacity` is what the Node reports; with None it is measured.
    """

    node_name: str
    node_ip: str
    data_dir: Path
    port: int = 10250
    port_fallback: bool = False
    listen: str = ""
    pod_cidr: str = ""
    cluster_cidrs: Sequence[str] = ()
    service_cidrs: Sequence[str] = ()
    labels: dict[str, str] = field(default_factory=dict)
    max_pods: int = 110
    tls: tuple[Path, Path, Path] | None = None
    dns: Extension[DnsDriver] | None = None
    devices: Sequence[Extension[DeviceDriver]] = ()
    listeners: Sequence[Extension[ContainerListener]] = ()
    image_providers: Sequence[Extension[ImageProvider]] = ()
    workers: Sequence[Extension[NodeWorker]] = ()
    proxy: ProxyDriver | None = None
    policies: PolicyDriver | None = None
    maintenance: MaintenanceSettings = field(default_factory=MaintenanceSettings)
    pod_options: PodOptions = field(default_factory=PodOptions)
    volumes: Mapping[str, NodeVolumeDriver] = field(default_factory=dict)
    capacity: NodeCapacity | None = None
    lease_seconds: int = DURATION_SECONDS
    degraded: Sequence[Degradation] = ()
    probe_nodes: bool = False
    rotation_helper: str = ""
    daemon_logs: Path | None = None
    shown_flags: Mapping[str, object] = field(default_factory=dict)
