"""`windlass doctor` shows the host agent's verdicts on the other nodes."""

from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.prerequisites import Level
from windlass_cluster.doctor.peers import check_peers
from windlass_hostlib.reachability.detector import State
from windlass_hostlib.reachability.verdicts import write_verdicts


def findings(root, verdicts):
    write_verdicts(DataDir(root).agent("n1"), verdicts)
    return [(one.level, one.detail.partition(", and ")[0]) for one in check_peers(DataDir(root), "n1")]


def test_a_single_node_has_no_finding(tmp_path):
    assert findings(tmp_path, {}) == []


def test_many_reachable_peers_are_one_short_line(tmp_path):
    verdicts = {f"n{number}": (State.REACHABLE, "10.0.0.1") for number in range(2, 10)}
    assert findings(tmp_path, verdicts) == [(Level.OK, "n1 reaches n2, n3, n4, n5, n6 and 3 more")]


def test_unreachable_and_filtered_peers_are_warnings(tmp_path):
    assert findings(tmp_path, {"n2": (State.UNREACHABLE, "10.0.0.1"), "n3": (State.UNKNOWN, "")}) == [
        (Level.WARNING, "n1 cannot reach n2"),
        (Level.WARNING, "n1 gets no response to its probes from n3"),
    ]
