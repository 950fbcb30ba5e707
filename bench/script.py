"""From a one-line edit to a script's first output, beside Docker; and a warm task of the Executor.

Windlass runs `windlass run` on the `process` runtime. Its peer runs `docker build` and `docker run` with a Dockerfile that
installs the dependencies before it copies the code. Both use the same base image, and take turns after a round that is not
counted. Targets: at most 1.5 s and less than Docker's time, and under 10 ms for a task. Needs root, dockerd and
`make build/apps/root.tar`.
"""

import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from redeploy import BASE_IMAGE, DOCKERFILE, ROOT_FILES, environment_in, running_cluster

from tests.support.python_images import write_files
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "15"))
WINDLASS = Path(sys.executable).with_name("windlass")
COMMANDS = {
    "Windlass": f"{WINDLASS} run --base {BASE_IMAGE} train.py",
    "Docker": "docker build --quiet --tag train . >/dev/null && docker run --rm train python train.py",
}
TASKS = f"""
import statistics, time
from concurrent.futures import ProcessPoolExecutor
from windlass_run import Executor

def milliseconds(executor):
    executor.submit(abs, 0).result()
    for number in range(1000):
        started = time.perf_counter()
        executor.submit(abs, number).result()
        yield (time.perf_counter() - started) * 1000

with ProcessPoolExecutor(1) as local, Executor(1, base={BASE_IMAGE!r}) as remote:
    theirs, ours = (statistics.median(milliseconds(executor)) for executor in (local, remote))
print(f"a warm task: median {{ours:.2f}} ms, ProcessPoolExecutor {{theirs:.2f}} ms (target: under 10 ms)")
"""


def seconds_to_output(command, directory, version, environment):
    os.sync()  # so that the other side's writes do not slow this one
    started = time.perf_counter()
    (directory / "train.py").write_text(f"import starlette\nprint({version!r})\n")
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, shell=True, cwd=directory, env=environment, **streams) as process:
        line, elapsed = process.stdout.readline(), time.perf_counter() - started
        _, errors = process.communicate()
    if process.returncode or line.strip() != version:
        sys.exit(f"`{command}` did not run the script:\n{errors}")
    return elapsed


def compare(top, daemon):
    environment = environment_in(top, daemon)
    project = write_files(top / "project", {"requirements.txt": "starlette\n", "Dockerfile": DOCKERFILE})
    seconds = {name: [] for name in COMMANDS}
    with running_cluster(top, "process", environment):
        for number in range(ROUNDS + 1):
            for name in list(COMMANDS)[:: -1 if number % 2 else 1]:
                seconds[name].append(seconds_to_output(COMMANDS[name], project, f"{name} {number}", environment))
        subprocess.run([sys.executable, "-c", TASKS], cwd=project, env=environment, check=True)
    ours, theirs = (statistics.median(times[1:]) for times in seconds.values())
    print(
        f"first output: median {ours:.2f} s, Docker {theirs:.2f} s: {ours / theirs:.2f} times its time (target: below 1)"
    )
    print(f"load {os.getloadavg()[0]:.1f}")


def main():
    if not can(Ability.NODE) or not (shutil.which("dockerd") and ROOT_FILES.exists()):
        print("skipped: needs a node's privileges, dockerd and `make build/apps/root.tar`")
        return
    with (
        private_network(),
        PrivateDockerd.temporary(options=["--bridge="]) as daemon,
        tempfile.TemporaryDirectory() as top,
    ):
        daemon.docker("import", "--change=ENV PATH=/usr/local/bin:/usr/bin", str(ROOT_FILES), BASE_IMAGE)
        compare(Path(top), daemon)


if __name__ == "__main__":
    main()
