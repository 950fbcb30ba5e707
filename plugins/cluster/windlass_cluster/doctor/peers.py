"""What this machine's host agents have found by probing the other nodes."""

from collections.abc import Iterator, Sequence

from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.wording import shortened
from windlass_cluster.encryption.host import describe, tunnels_of
from windlass_hostlib.reachability.detector import DISCARD_PORT, State
from windlass_hostlib.reachability.verdicts import read_verdicts

MAX_NAMES = 5


def check_peers(data_dir: DataDir, node: str) -> Iterator[Finding]:
    """Report a running agent's tunnels, and the results of its probes.

    There are no results if it is the only node, or if `probe_nodes` is off.
    """
    tunnels = tunnels_of(data_dir, node)
    yield from (describe(node, tunnel) for tunnel in tunnels)
    verdicts = read_verdicts(data_dir.agent(node))
    names = {state: sorted(name for name, (found, _) in verdicts.items() if found is state) for state in State}
    unreachable = names[State.UNREACHABLE]
    if unreachable:
        detail = f"{node} cannot reach {_listed(unreachable)}, and sends Service traffic to the pods of other nodes"
        ports = "see its tunnel above" if tunnels else "open UDP port 8472 (VXLAN) between the nodes"
        fix = f"start or reconnect the machine. If it is running, {ports}"
        yield Finding(Level.WARNING, "peers", detail, fix)
    unknown = names[State.UNKNOWN]
    if unknown:
        detail = f"{node} gets no response to its probes from {_listed(unknown)}, and would notice a failure late"
        fix = f"if the machine is running, let its firewall accept TCP port {DISCARD_PORT} from the other nodes"
        yield Finding(Level.WARNING, "peers", detail, fix)
    if verdicts and not unreachable and not unknown:
        yield Finding(Level.OK, "peers", f"{node} reaches {_listed(names[State.REACHABLE])}")


def _listed(names: Sequence[str]) -> str:
    return shortened(names, MAX_NAMES)
