"""Write a container runtime as an `Executor`: the commands that start a container, enter it and signal it.

`build_runtime` turns an executor into a whole `RuntimeDriver`. The rest is the code of the runtime `process`: images,
sandboxes, root file systems, volumes, cgroups, logs, streams, exit codes, and recovery after a restart of the agent.
"""

from windlass_runtime.executor.driver import build_runtime
from windlass_runtime.executor.interface import Container, Executor, Launch, Process

__all__ = ["Container", "Executor", "Launch", "Process", "build_runtime"]
