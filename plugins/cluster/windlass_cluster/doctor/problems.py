"""The diagnosis of the whole cluster, summarized for `windlass status`."""

from collections.abc import Iterator

import orjson

from windlass.apimachinery.types import Obj
from windlass_cluster.api import Api, error_message

PATH = "/windlass.dev/diagnosis"
RESPONSE_SECONDS = 20.0
WHOLE_CLUSTER = "the cluster"
MAX_LINES = 5


def read_diagnosis(api: Api) -> Obj:
    """Return the API server's diagnosis. If it has none, `skipped` says why."""
    code, body = api.fetch(PATH, timeout=RESPONSE_SECONDS)
    if code == 200:
        return dict(orjson.loads(body))
    message = "the API server has no diagnosis plugin" if code == 404 else error_message(code, body)
    return {"problems": [], "skipped": [{"resource": WHOLE_CLUSTER, "message": message}]}


def listed_problems(diagnosis: Obj) -> list[Obj]:
    """Return the problems, except for degraded Nodes and the scheduled backup, which have their own warnings. Pure."""
    problems = [problem for problem in _faults(diagnosis) if not _has_own_warning(problem)]
    # A failing notification target comes first, because it keeps every other problem from being noticed.
    return sorted(problems, key=lambda problem: problem["reason"] != "NotificationFailed")


def _faults(diagnosis: Obj) -> list[Obj]:
    """Leave out the ports that a firewall closes: its administrator may want that."""
    return [problem for problem in diagnosis["problems"] if problem["reason"] != "ClosedByFirewall"]


def _has_own_warning(problem: Obj) -> bool:
    if problem["reason"] == "ClusterBackupFailed":
        return not problem.get("evidence")  # which names another control plane
    return str(problem["reason"]).endswith("Degraded")


def describe_problem(problem: Obj) -> str:
    """Return a problem's object and cause as an indented line. Pure."""
    subject = problem["object"]
    where = f" in {subject['namespace']}" if subject["namespace"] else ""
    return f"  {subject['kind'].lower()}/{subject['name']}{where}: {problem['cause']}"


def describe_diagnosis(diagnosis: Obj) -> Iterator[str]:
    """Yield a count, and the first causes. Pure."""
    problems = listed_problems(diagnosis)
    if problems:
        yield f"problems: {len(problems)}; `windlass why -A` shows the evidence and the fixes"
    elif not diagnosis["skipped"]:
        yield "problems: none" + (" besides the warnings below" if _faults(diagnosis) else "")
    yield from map(describe_problem, problems[:MAX_LINES])
    if len(problems) > MAX_LINES:
        yield f"  and {len(problems) - MAX_LINES} more"
    if closed := len(diagnosis["problems"]) - len(_faults(diagnosis)):
        yield f"ports that a firewall closes to other machines: {closed}; `windlass why -A` names them"
    for skipped in diagnosis["skipped"]:
        yield f"not checked for problems: {skipped['resource']}: {skipped['message']}"
