"""The time from `windlass up` in a new data directory until its Node is Ready, over SQLite and ZooKeeper.

Target: 3 s.
"""

import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from servers import ROUNDS, free_port

from windlass.testing.zookeeper import Ensemble


def processes(data_dir: Path) -> list[int]:
    """Return every process of the cluster, workers included."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if str(data_dir).encode() in path.read_bytes():
                found.append(int(path.parent.name))
        except OSError:
            continue
    return found


@contextmanager
def cluster(store: str, *more_options: str):
    """Start a cluster with nothing deployed; yields its data directory and the seconds that it took; stop it."""
    data_dir = Path(tempfile.mkdtemp(prefix="windlass-bench-")) / "data"
    windlass = [sys.executable, "-m", "windlass.cli"]
    options = [
        "--port",
        str(free_port()),
        "--node-name",
        "bench",
        "--runtime",
        "hollow",
        "--store",
        store,
        *more_options,
    ]
    started = time.monotonic()
    subprocess.run([*windlass, "up", "--data-dir", data_dir, *options], check=True, stdout=subprocess.DEVNULL)
    try:
        yield data_dir, time.monotonic() - started
    finally:
        subprocess.run(
            [*windlass, "down", "--purge", "--yes", "--grace=0", "--data-dir", data_dir],
            check=True,
            stdout=subprocess.DEVNULL,
        )
        shutil.rmtree(data_dir.parent, ignore_errors=True)


def ready(name: str, stores: list[str]) -> None:
    """Start a cluster over each store in turn and print the median."""
    seconds = []
    for store in stores:
        with cluster(store) as (_, taken):
            seconds.append(taken)
    spread = ", ".join(f"{taken:.1f}" for taken in seconds)
    print(f"ready over {name} after {statistics.median(seconds):.1f} s ({spread})", flush=True)


def main() -> None:
    """Measure over SQLite, and over a ZooKeeper of one server."""
    ready("sqlite", ["sqlite"] * ROUNDS)
    if shutil.which("java") is None:
        raise SystemExit("cannot measure zookeeper: needs a Java runtime")
    with tempfile.TemporaryDirectory(prefix="zookeeper-bench-") as name:
        ensemble = Ensemble(Path(name), 1)
        ensemble.start()
        try:
            ready("zookeeper", [f"zookeeper://{ensemble.hosts}/bench{number}" for number in range(ROUNDS)])
        finally:
            ensemble.stop()


if __name__ == "__main__":
    main()
