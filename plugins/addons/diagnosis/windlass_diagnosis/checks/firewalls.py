"""Published ports that a node's own firewall closes. The administrator may want that, so it is only a warning."""

from collections.abc import Iterator

from windlass import Obj
from windlass.objects import is_terminal
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader

REASON = "ClosedByFirewall"


def closed_ports(obj: Obj, cluster: ClusterReader) -> Iterator[Problem]:
    """Yield the closed ports of a Service, or of a pod that has a node."""
    if cluster.firewalls is None or (obj["kind"] == "Pod" and not _holds_ports(obj)):
        return
    for closure in cluster.firewalls.closures(obj):
        cause = f"{closure.cause[0].upper()}{closure.cause[1:]}."
        details = {"port": closure.port, "command": " && ".join(closure.commands)}
        fix = f"To open it, {closure.remedy}. If no other machine needs it, do not publish it, or only on 127.0.0.1."
        yield Problem(REASON, cause, fix, severity="warning", details=details)


def _holds_ports(pod: Obj) -> bool:
    return bool(pod["spec"].get("nodeName")) and not is_terminal(pod)
