"""Run every benchmark, one after another."""

import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).parent
SKIPPED = {
    "run.py",
    "load.py",
    "servers.py",
    "scheduling_workloads.py",
    "compare.py",
    "failover.py",
    "large_cluster.py",
    "openb.py",
    "soak.py",
    "thousands.py",
}
"""This file, the libraries, and the scripts that need more set-up or time."""


def main() -> int:
    """Run them all; the exit code is the number of those that failed."""
    failed = 0
    for path in sorted(HERE.glob("*.py")):
        if path.name not in SKIPPED:
            print(f"\n== {path.stem}: {path.read_text().split(chr(34) * 3)[1].splitlines()[0]}", flush=True)
            failed += subprocess.run([sys.executable, path], check=False).returncode != 0
    return failed


if __name__ == "__main__":
    sys.exit(main())
