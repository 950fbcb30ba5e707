"""Finds the callbacks that keep an event loop busy for over 50 ms of CPU time.

    WINDLASS_STALLS=build/stalls.jsonl pytest ...       appends a line for each, and prints a summary at the end
    python -m tests.support.stalls build/stalls.jsonl   prints the summary with stacks

`recorder` runs in pytest's processes, and through `preloading/site/sitecustomize.py` in the servers that tests start.
"""

import os

from tests.support.preloading import SITE


def record_in_servers(path):
    """Have the servers that this process starts from now on record in a file. Return its absolute path."""
    path = path.resolve()
    path.parent.mkdir(parents=True, exist_ok=True)
    os.environ["WINDLASS_STALLS"] = str(path)
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(SITE), os.environ.get("PYTHONPATH")]))
    return path
