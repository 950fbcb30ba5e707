"""Keeps pods from the cloud's metadata in mode `external`, which has no table of the bridge driver."""

import ipaddress
import threading
from collections.abc import Sequence

from windlass import NetworkDriverError
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.nft_support import load_ruleset
from windlass_network.bridge import metadata
from windlass_network.host_routes import nft_matches
from windlass_network.nftables.generation import read_generation

TABLE = "inet windlass-metadata"
REMOVAL = f"table {TABLE}\ndelete table {TABLE}\n"


def ruleset(config: NodeNetworkConfig, pod_ips: Sequence[str], clients: Sequence[str]) -> str:
    """Return the commands that replace the table. The plugins name the links, so addresses identify pods. Pure."""
    cidrs = [*config.pod_cidrs, *config.cluster_cidrs]
    pods = [ipaddress.ip_network(text, strict=False) for text in (*cidrs, *pod_ips)]
    jumps = list(metadata.metadata_jumps(list(nft_matches("saddr", pods)), cidrs))
    chains = {metadata.CHAIN: metadata.metadata_chain(clients)}
    for hook in ("input", "forward"):
        chains[hook] = [f"type filter hook {hook} priority 10;", *jumps]
    body = "".join(f"chain {name} {{\n" + "\n".join(lines) + "\n}\n" for name, lines in chains.items())
    return f"{REMOVAL}table {TABLE} {{\n{body}}}\n"


class MetadataTable:
    """The table. All methods block. `degradations` is what the last `sync` could not do."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._applied = ""
        self._listing = ""
        self._intact_in: int | None = None
        self.degradations: Sequence[Degradation] = ()

    def sync(self, wanted: str) -> None:
        """Write a `ruleset`, unless the kernel has it."""
        with self._lock:
            generation = read_generation()
            if wanted == self._applied and generation is not None and generation == self._intact_in:
                return
            try:
                if wanted != self._applied or _listing() != self._listing:
                    load_ruleset(wanted)
                    self._listing = _listing()
            except NetworkDriverError as error:
                self._applied = ""
                message = f"Without nftables rules, pods can reach the cloud's metadata ({error})."
                self.degradations = [Degradation(DegradedCondition.NETWORK, "NoNftablesRules", message)]
                return
            self._applied = wanted
            self._intact_in = generation
            self.degradations = ()

    def remove(self) -> None:
        """Remove the table. Raises NetworkDriverError."""
        with self._lock:
            self._applied = ""
            if find_tool("nft") and _listing():
                run_tool("nft", "-f", "-", stdin=REMOVAL)


def _listing() -> str:
    try:
        return run_tool("nft", "list", "table", *TABLE.split())
    except NetworkDriverError:
        return ""
