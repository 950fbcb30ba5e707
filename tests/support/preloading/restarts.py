"""Start a cluster's process by forking, for tests that restart it many times: imports are most of a start's cost.

    python -m tests.support.preloading.restarts DATA_DIR PROCESS MODULE...

Imports the modules. Then, for each line of input, a JSON object with environment variables, it runs the process's
recorded command in a child, updates the record and prints the child's id. It exits at the end of its input.
"""

import gc
import importlib
import json
import os
import sys
from dataclasses import replace
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import Records
from windlass.cli.main import main as windlass


def become(record, log_path, variables):
    """Run the record's command in this process. Does not return."""
    os.setsid()
    with open(os.devnull) as nothing, log_path.open("ab") as log:
        for file, number in ((nothing, 0), (log, 1), (log, 2)):
            os.dup2(file.fileno(), number)
    os.environ.update({**record.variables, **variables})
    sys.argv = ["windlass", *record.command[record.command.index("windlass.cli") + 1 :]]
    sys.exit(windlass())


def serve(root, name, *modules):
    for module in modules:
        importlib.import_module(module)
    gc.freeze()
    data_dir = DataDir(Path(root))
    records = Records(data_dir.run, data_dir.logs)
    for line in sys.stdin:
        record = records.get(name)
        if (pid := os.fork()) == 0:
            become(record, records.log_path(name), json.loads(line))
        start_ticks = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
        records.save(replace(record, pid=pid, start_ticks=start_ticks))
        print(pid, flush=True)


if __name__ == "__main__":
    serve(*sys.argv[1:])
