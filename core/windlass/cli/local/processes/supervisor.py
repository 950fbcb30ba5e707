"""The supervisor's module name up to commit 2965eb88. A cluster that was started then still runs it after a crash."""

import runpy

if __name__ == "__main__":
    runpy.run_module("windlass_cluster.processes.supervisor", run_name="__main__")
