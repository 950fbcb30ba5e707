"""Lets `windlass replay` read Slurm's accounting.

SLURM_TIME_FORMAT=%s sacct --allusers --allocations --parsable2 --format JobID,Submit,ElapsedRaw,ReqCPUS > jobs.txt
"""

from windlass import DriverRegistration, hookimpl
from windlass.errors import WindlassError
from windlass.plugin.traces import TraceFormat, TraceTask, Workload

HEADER = "JobID|Submit|ElapsedRaw|ReqCPUS\n"


class Sacct(TraceFormat):
    """Reads one job from each line."""

    def claims(self, _name, text):
        return text.startswith(HEADER)

    def read(self, name, text):
        tasks = []
        for number, line in enumerate(text.splitlines()[1:], 2):
            try:
                tasks.append(task(*line.split("|")))
            except TypeError, ValueError:
                raise WindlassError(f"{name}, line {number}: expected an ID and three numbers") from None
        return Workload(tasks=tasks)


def task(job, submitted, elapsed, cpus):
    return TraceTask(
        job, int(cpus) * 1000, arrival_seconds=int(submitted), duration_seconds=int(elapsed), is_divisible=True
    )


@hookimpl
def register_trace_formats():
    return [DriverRegistration("sacct", lambda _context: Sacct(), "the output of Slurm's sacct")]
