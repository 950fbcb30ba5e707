"""The child process of a cluster with `out_of_process=True`. `child.py` describes the protocol."""

import json
import os
import sys
from importlib import import_module
from pathlib import Path

from windlass.testing.cluster import ClusterOptions, InProcessCluster


def main() -> None:
    """Run a cluster until stdin is closed."""
    report = os.fdopen(os.dup(sys.stdout.fileno()), "w")
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keeps a plugin's output out of the report
    request = json.loads(sys.stdin.readline())
    try:
        plugins = [import_module(name) if is_module else name for name, is_module in request["plugins"]]
        options = ClusterOptions(**request["options"], plugins=plugins)
        cluster = InProcessCluster(Path(request["directory"]), options).start()
    except Exception as error:
        with report:
            print(json.dumps(f"{type(error).__name__}: {error}"), file=report)
        raise
    with report:
        print(json.dumps(""), file=report)
    sys.stdin.read()
    cluster.stop()


if __name__ == "__main__":
    main()
