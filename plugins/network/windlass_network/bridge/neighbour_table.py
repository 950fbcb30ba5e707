"""Reports a neighbour (ARP) table that is nearly full. The kernel then drops packets, and only its own log says so.

All network namespaces share one table, which has 1,024 entries by default. Each pod takes at least two.
"""

from pathlib import Path

from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition

STATISTICS = {"ipv4": "arp_cache", "ipv6": "ndisc_cache"}
NEARLY_FULL = 0.9
GROWTH = 8


def neighbour_degradations(proc: Path = Path("/proc")) -> list[Degradation]:
    """Return a degradation for each table that is nearly full."""
    found = []
    for family, name in STATISTICS.items():
        setting = f"net.{family}.neigh.default.gc_thresh3"
        try:
            limit = int((proc / "sys" / setting.replace(".", "/")).read_text())
            _header, first_cpu, *_ = (proc / "net/stat" / name).read_text().splitlines()
        except OSError:  # only the host's own network namespace has these files
            continue
        entries = int(first_cpu.split()[0], 16)
        if entries >= NEARLY_FULL * limit:
            message = (
                f"The kernel's neighbour table is near its limit of {limit} entries, at which pods lose packets. "
                f"Run `sysctl {setting}={GROWTH * limit}`, and add that setting to /etc/sysctl.d."
            )
            found.append(Degradation(DegradedCondition.NETWORK, "NeighbourTableFull", message))
    return found
