"""From a one-line edit to a script's first output, beside Docker; and a warm task of the Executor.

Windlass runs `windlass run` on the `process` runtime. Its peer runs `docker build` and `docker run` with a Dockerfile
that installs the dependencies before it copies the code. Both use the same base image, and take turns after a round
that is not counted. Targets: at most 1.2 times Docker's time, and under 10 ms for a task. Needs root, dockerd
and `make build/apps/root.tar`.

`bench/script.py torch` measures only the last row: a script that imports PyTorch on a base image without bytecode, as
the slim images are, with and without the bytecode that the build adds. It needs `make build/apps/torch`, and no Docker.
"""

import io
import os
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from redeploy import BASE_IMAGE, DOCKERFILE, ROOT, ROOT_FILES, environment_in, running_cluster

from tests.support.executor_cluster import worker_base
from tests.support.python_images import write_files
from tests.support.saved_images import Saved, docker_archive
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "15"))
TORCH_ROUNDS = min(ROUNDS, 3)
TORCH_WHEELS = ROOT / "build/apps/torch"
NOT_IN_SLIM = ("/__pycache__", "/dist-packages", "/postgresql", "/wheels")
WINDLASS = Path(sys.executable).with_name("windlass")
COMMANDS = {
    "Windlass": f"{WINDLASS} run --base {BASE_IMAGE} train.py",
    "Docker": "docker build --quiet --tag train . >/dev/null && docker run --rm train python train.py",
}
TASKS = """
import statistics, time
from concurrent.futures import ProcessPoolExecutor
from windlass_run import Executor

def milliseconds(executor):
    executor.submit(abs, 0).result()
    for number in range(1000):
        started = time.perf_counter()
        executor.submit(abs, number).result()
        yield (time.perf_counter() - started) * 1000

with ProcessPoolExecutor(1) as local, Executor(1, base="../worker.tar") as remote:
    theirs, ours = (statistics.median(milliseconds(executor)) for executor in (local, remote))
print(f"a warm task: median {ours:.2f} ms, ProcessPoolExecutor {theirs:.2f} ms (target: under 10 ms)")
"""


def seconds_to_output(command, directory, version, environment, module="starlette"):
    os.sync()  # so that the other side's writes do not slow this one
    started = time.perf_counter()
    (directory / "train.py").write_text(f"import {module}\nprint({version!r})\n")
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, shell=True, cwd=directory, env=environment, **streams) as process:
        line = process.stdout.readline()
        elapsed = time.perf_counter() - started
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
        worker_base(top / "worker.tar")  # a worker needs the client's version of Python
        subprocess.run([sys.executable, "-c", TASKS], cwd=project, env=environment, check=True)
    ours, theirs = (statistics.median(times[1:]) for times in seconds.values())
    print(
        f"first output: median {ours:.2f} s, Docker {theirs:.2f} s: "
        f"{ours / theirs:.2f} times its time (target: at most 1.2)"
    )
    print(f"load {os.getloadavg()[0]:.1f}")


def base_without_bytecode():
    layer = io.BytesIO()
    with tarfile.open(ROOT_FILES) as source, tarfile.open(fileobj=layer, mode="w") as target:
        for member in source:
            if not any(part in member.name for part in NOT_IN_SLIM):
                target.addfile(member, source.extractfile(member) if member.isfile() else None)
    return docker_archive(Saved([layer.getvalue()], config={"Env": ["PATH=/usr/bin"]}))


def import_torch(top):
    (top / "base.tar").write_bytes(base_without_bytecode())
    write_files(top, {"uv.toml": f'no-index = true\nfind-links = ["{TORCH_WHEELS}"]\n'})
    environment = os.environ | {
        "KUBECONFIG": str(top / "data/admin.kubeconfig"),
        "XDG_CACHE_HOME": str(top / "cache"),
        "UV_CONFIG_FILE": str(top / "uv.toml"),
    }
    project = write_files(top / "project", {"requirements.txt": "torch\nnumpy\n"})
    command = f"{WINDLASS} run --base ../base.tar train.py"
    seconds = {"false": [], "true": []}
    with running_cluster(top, "process", environment):
        for number in range(TORCH_ROUNDS + 1):
            for setting, times in seconds.items():
                write_files(project, {"pyproject.toml": f"[tool.windlass.build]\nbytecode = {setting}\n"})
                times.append(seconds_to_output(command, project, f"{setting} {number}", environment, "torch"))
    without, compiled = (statistics.median(times[1:]) for times in seconds.values())
    print(f"importing PyTorch: median {compiled:.2f} s, without added bytecode {without:.2f} s")
    print(
        f"the run that installs it: {seconds['false'][0]:.0f} s; the run that compiles it: {seconds['true'][0]:.0f} s"
    )
    print(f"load {os.getloadavg()[0]:.1f}")


def beside_docker(top):
    with PrivateDockerd.temporary(options=["--bridge="]) as daemon:
        daemon.docker("import", "--change=ENV PATH=/usr/local/bin:/usr/bin", str(ROOT_FILES), BASE_IMAGE)
        compare(top, daemon)


def main():
    if not can(Ability.NODE) or not ROOT_FILES.exists():
        raise SystemExit("skipped: needs a node's privileges and `make build/apps/root.tar`")
    rows = {
        "docker": (beside_docker, shutil.which("dockerd"), "dockerd"),
        "torch": (import_torch, TORCH_WHEELS.exists(), "`make build/apps/torch`"),
    }
    for name in sys.argv[1:] or rows:
        if name not in rows:
            sys.exit("usage: bench/script.py [docker] [torch]")
        measure, is_possible, need = rows[name]
        if not is_possible:
            raise SystemExit(f"skipped {name}: needs {need}")
        with private_network(), tempfile.TemporaryDirectory() as top:
            measure(Path(top))


if __name__ == "__main__":
    main()
