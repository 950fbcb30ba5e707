"""The ZooKeeper ensemble that Windlass runs, in `windlass status` and `windlass doctor`."""

from collections.abc import Collection, Iterator

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.status_report import StatusReport
from windlass.errors import WindlassError
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.lifecycle.zookeeper import check_not_removed
from windlass_cluster.zookeeper import jvm
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import observe
from windlass_cluster.zookeeper.plan import View
from windlass_cluster.zookeeper.report import describe_health, member_lines, problems, summary

CHECK = "ZooKeeper"
NO_QUORUM_FIX = (
    "run `windlass up` on the control planes; if a majority of them is lost for good, run `windlass recover`"
)


def add_ensemble(report: StatusReport, data_dir: DataDir) -> None:
    """Add the quorum and each member. Another machine's member that is down is only a warning."""
    try:
        view = _observe(data_dir)
    except (WindlassError, OSError) as error:
        report.add("zookeeper", {"error": str(error)}, [f"{CHECK}: {error}"], is_ready=False)
        return
    lines = [f"{CHECK}: {summary(view)}", *(f"  {line}" for line in member_lines(view))]
    report.add("zookeeper", describe_health(view), lines, is_ready=view.tolerated_failures >= 0)
    if view.tolerated_failures >= 0:
        report.warn(*(f"{problem}; {fix}" for problem, fix in problems(view)))


def members_without_node(report: StatusReport, nodes: Collection[str]) -> Iterator[str]:
    """Describe the members of `add_ensemble` whose Node is not among `nodes`. A removal deletes the Node first."""
    for member in report.document.get("zookeeper", {}).get("members", ()):
        name = member["name"]
        if name not in nodes and member["role"] in ("voter", "observer"):
            fix = f"run `windlass remove {name}`, or `windlass restart` on it"
            yield f"{name} has a ZooKeeper member but no Node; {fix}"


def check_ensemble(data_dir: DataDir, *, is_running: bool) -> Iterator[Finding]:
    """Check the packages and, if this machine's processes run, the quorum and each member."""
    try:
        jvm.check_installed()
        view = _observe(data_dir) if is_running else None
    except (WindlassError, OSError) as error:
        detail, _, fix = str(error).partition("; ")
        yield Finding(Level.FAILED, CHECK, detail, fix)
        return
    defect = jvm.describe_defects(jvm.installed_version())
    if defect:
        yield Finding(Level.NOTE, CHECK, defect, jvm.UPGRADE)
    if view is None:
        yield Finding(Level.OK, CHECK, "installed")
    elif view.tolerated_failures < 0:
        yield Finding(Level.FAILED, CHECK, summary(view), NO_QUORUM_FIX)
    else:
        yield Finding(Level.OK, CHECK, summary(view))
        yield from (Finding(Level.WARNING, CHECK, problem, fix) for problem, fix in problems(view))


def _observe(data_dir: DataDir) -> View:
    member_dir = MemberDir(data_dir)
    check_not_removed(member_dir)
    return observe(member_dir)
