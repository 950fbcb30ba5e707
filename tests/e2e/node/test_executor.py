"""The Executor on a real cluster. tests/unit/plugins/addons/run/test_executor.py has its logic."""

import sys

from tests.support.executor_cluster import worker_base
from tests.support.python_images import write_files

SCRIPT = """
import os, sys
from windlass_run.executor import Executor
import prices

def hog():
    print("allocating")
    return len(b"x" * 2**30)

with Executor(namespace=sys.argv[1], base=sys.argv[2], memory="100M", retries=0) as executor:
    print(list(executor.map(lambda net: (prices.gross(net), os.getcwd()), [10, 20])))
    print(executor.submit(hog).exception())
    print(executor.submit(bytes.upper, b"x" * 5_000_000).result() == b"X" * 5_000_000)
"""


def test_a_project_runs_in_a_restricted_namespace_and_survives_a_lack_of_memory(cluster, namespace, tmp_path):
    cluster.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
    files = {"requirements.txt": "", "tools/main.py": SCRIPT, "tools/prices.py": "def gross(net): return 2 * net"}
    project, base = write_files(tmp_path / "shop", files), worker_base(tmp_path / "base.tar")
    python = ("env", f"--chdir={project}", f"XDG_CACHE_HOME={tmp_path}/cache", sys.executable)

    results, printed, error, recovered = cluster.run(*python, "tools/main.py", namespace, str(base)).stdout.splitlines()
    assert (results, printed, recovered) == ("[(20, '/app'), (40, '/app')]", "allocating", "True")
    assert "for lack of memory" in error
    assert cluster.get("jobs", "-n", namespace)["items"] == []
