"""Run the benchmarks one after another, also after a failure, and print a table of their results."""

import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).parent
LIBRARIES = {"load.py", "run.py", "scheduling_workloads.py", "servers.py"}
RUN_BY_HAND = {
    "charts.py",
    "compare.py",
    "failover.py",
    "features.py",
    "large_cluster.py",
    "machine_loss.py",
    "openb.py",
    "pgbench.py",
    "soak.py",
    "thousands.py",
}
"""The scripts that need more set-up or time."""
ROW = "{:20} {:7} {:>7}"


def run(script: Path) -> bool:
    """Return whether the script has succeeded."""
    docstring = script.read_text().split('"""')[1]
    print(f"\n== {script.stem}: {docstring.splitlines()[0]}", flush=True)
    return subprocess.run([sys.executable, script], check=False).returncode == 0


def main() -> int:
    """Return the number of scripts that have failed."""
    failed = 0
    rows = [ROW.format("SCRIPT", "RESULT", "TIME")]
    for script in sorted(HERE.glob("*.py")):
        if script.name in LIBRARIES | RUN_BY_HAND:
            continue
        start = time.monotonic()
        has_passed = run(script)
        minutes, seconds = divmod(round(time.monotonic() - start), 60)
        rows.append(ROW.format(script.name, "passed" if has_passed else "FAILED", f"{minutes}:{seconds:02}"))
        if not has_passed:
            failed += 1
    print("", *rows, sep="\n")
    print(f"\nRun these by hand: {', '.join(sorted(RUN_BY_HAND))}")
    return failed


if __name__ == "__main__":
    sys.exit(main())
