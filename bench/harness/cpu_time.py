"""The CPU time of a whole machine, divided among the programs of a cluster from `windlass up`."""

import os
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path

from windlass.cli.local.processes.records import Records
from windlass_runtime.linux import cgroups

TICKS = os.sysconf("SC_CLK_TCK")
KERNEL_THREADS_PARENT = 2
PROGRAMS = {"apiserver": "API server", "manager": "Manager", "hostagent": "Agents"}
KERNEL = "Kernel threads"
REST = "Launches and containers"
TOTAL = "Total"
COLUMNS = (*PROGRAMS.values(), REST, KERNEL, TOTAL)
USER = "user"
SYSTEM = "system"


def children_of(pid):
    found = []
    for path in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):  # the thread has exited
            found += map(int, path.read_text().split())
    return found


def pids_of(data_dir, program):
    """Return the processes of one of the `PROGRAMS`, with the API server's workers."""
    records = Records(data_dir.run, data_dir.logs).all()
    pids = [record.pid for record in records if record.name.startswith(program)]
    if program == "apiserver":
        pids += [child for pid in pids for child in children_of(pid)]
    return pids


def _machine_seconds():
    fields = Path("/proc/stat").read_text().split()[1:8]
    user, nice, system, _idle, _waiting, interrupts, soft_interrupts = map(int, fields)
    return {USER: (user + nice) / TICKS, SYSTEM: (system + interrupts + soft_interrupts) / TICKS}


def _process_seconds(data_dir):
    groups = {title: pids_of(data_dir, program) for program, title in PROGRAMS.items()}
    groups[KERNEL] = children_of(KERNEL_THREADS_PARENT)
    seconds = {}
    for title, pids in groups.items():
        for pid in pids:
            with suppress(OSError):  # it has exited
                fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
                user, system, children_user, children_system = map(int, fields[11:15])
                seconds[title, USER, pid] = (user + children_user) / TICKS
                seconds[title, SYSTEM, pid] = (system + children_system) / TICKS
    return seconds


@contextmanager
def cpu_time(data_dir):
    """Yield a Counter that afterwards has the seconds by one of the `COLUMNS` and by `USER` or `SYSTEM`.

    `REST` is what the other columns leave of the machine's total, so the machine must be otherwise idle.
    """
    used = Counter()
    before = _process_seconds(data_dir)
    machine_before = _machine_seconds()
    yield used
    for (title, mode, pid), seconds in _process_seconds(data_dir).items():
        used[title, mode] += seconds - before.get((title, mode, pid), 0)
    for mode, seconds in _machine_seconds().items():
        total = seconds - machine_before[mode]
        used[REST, mode] = total - sum(used[column, mode] for column in COLUMNS)
        used[TOTAL, mode] = total


@contextmanager
def cpu_limit(pids, millicores):
    """Give processes of this process's cgroup one CPU limit together."""
    unified = cgroups.is_unified()
    memberships = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    own = next(path for _, controllers, path in memberships if unified or "cpu" in controllers.split(","))
    home = cgroups.folder(own.lstrip("/"), "cpu")
    group = cgroups.folder(f"windlass-bench-{os.getpid()}", "cpu")
    wanted = {"cpu_limit_millis": millicores}
    values = cgroups.limits_v2(wanted) if unified else cgroups.limits_v1(wanted)["cpu"]
    group.mkdir()
    try:
        for name, value in values.items():
            (group / name).write_text(value)
        for pid in pids:
            (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        for pid in list(cgroups.members(group)):
            (home / "cgroup.procs").write_text(str(pid))
        group.rmdir()
