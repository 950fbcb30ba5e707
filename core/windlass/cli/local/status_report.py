"""Collects the parts of `windlass status`, so that its text and its JSON cannot differ in content."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from windlass.apimachinery.types import Obj
from windlass.cli.local import output
from windlass.cli.local.api import ApiConnection
from windlass.cli.local.processes.table import SUPERVISOR, ProcessTable


class StatusReport:
    """Prints each part as it is added, unless the caller wants `document` instead."""

    def __init__(self, *, prints: bool) -> None:
        self.document: Obj = {"ready": True, "warnings": []}
        self._prints = prints

    def add(self, key: str, value: Any, lines: Iterable[str], *, is_ready: bool = True) -> None:
        """Add a part as JSON data and as lines of text. One that is not ready makes the command exit with 1."""
        self.document[key] = value
        self.document["ready"] = self.document["ready"] and is_ready
        for line in lines if self._prints else ():
            output.report(line)

    def warn(self, *messages: str) -> None:
        """Add warnings."""
        self.document["warnings"] += messages
        for message in messages if self._prints else ():
            output.warn(message)


def add_advice(report: StatusReport, advice: str) -> None:
    """Add what to do about a cluster that does not run."""
    report.add("advice", advice, [advice], is_ready=False)


def add_processes(report: StatusReport, names: Sequence[str], processes: ProcessTable) -> bool:
    """Add each process with its restarts and last exit, and the supervisor. Return whether all of `names` run."""
    running = processes.running()
    supervisor = processes.supervisor_pid()
    states = []
    for name in (*names, SUPERVISOR):
        record = None if name == SUPERVISOR else processes.get(name)
        pid = record.pid if record and name in running else None
        if name == SUPERVISOR:
            pid = supervisor
        state: Obj = {"name": name, "running": bool(pid), "pid": pid or None, "log": str(processes.log_path(name))}
        if record and record.last_exit:
            last_exit = record.last_exit.removeprefix("was ")
            state |= {"restarts": record.restarts, "lastExit": last_exit, "lastExitTime": record.last_exit_time}
        states.append(state)
    report.add("processes", states, _describe_processes(states))
    if running and not supervisor:
        report.warn("a process that exits will not be restarted; `windlass up` starts the supervisor")
    elif unsupervised := sorted(running.intersection(names).difference(processes.supervised())):
        report.warn(f"{', '.join(unsupervised)} will not be restarted after an exit; run `windlass up`")
    return running.issuperset(names)


def _describe_processes(states: Sequence[Obj]) -> Iterator[str]:
    width = max(len(state["name"]) for state in states) + 3
    for state in states:
        text = f"running, pid {state['pid']}" if state["running"] else "not running"
        yield f"{state['name']:<{width}}{text:<24}{state['log']}"
        if "lastExit" in state:
            count = "1 restart" if state["restarts"] == 1 else f"{state['restarts']} restarts"
            yield f"{'':<{width}}{count}; last exit: {state['lastExit']} at {state['lastExitTime']}"


def add_api(report: StatusReport, api: ApiConnection) -> bool:
    """Add the result of `/readyz?verbose`: the failed checks, and the store's warnings. Return whether it is ready."""
    code, body = api.fetch("/readyz?verbose")
    lines = body.decode(errors="replace").splitlines()
    is_ready = code == 200
    failed = [] if is_ready else [line.removeprefix("[-]") for line in lines if line.startswith("[-]")] or lines
    text = f"API {api.server}: " + ("ready" if is_ready else f"not ready: {'; '.join(failed)}")
    report.add("api", {"server": api.server, "ready": is_ready, "failures": failed}, [text], is_ready=is_ready)
    report.warn(*(line.removeprefix("[!]") for line in lines if line.startswith("[!]")))
    return is_ready
