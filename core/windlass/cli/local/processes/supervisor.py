"""The supervisor's former module name. The shell that restarts a running cluster's supervisor may still have it."""

import runpy

if __name__ == "__main__":
    runpy.run_module("windlass_cluster.processes.supervisor", run_name="__main__")
