"""From a one-line edit to the new version's first response, beside Docker Compose:
`bench/redeploy.py [docker] [process]`.

Both sides deploy the same Starlette application from the same base image, and are polled through a published port.
Windlass runs `windlass apply -f compose.yaml` without a Dockerfile. Its peer runs `docker compose up --build --detach`
with a Dockerfile that installs the dependencies before it copies the code. The sides take turns, after a round that is
not counted.
Target: at most Compose's time. Needs root, dockerd, `make build/apps/root.tar`, and Compose: from
`.ci/setup reference`, on the PATH or in COMPOSE_BIN.

With a health check or a host name, a new pod is probed once a second, which adds up to a second.
The published figures are medians of seven rounds without a health check, beside Docker 20.10's classic builder.
"""

import os
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT))  # the cluster is in `tests`

from tests.support.cluster import Cluster  # noqa: E402
from tests.support.python_images import write_files  # noqa: E402
from windlass.plugin.hostfs.privileges import Ability, can  # noqa: E402
from windlass.testing.dockerd import PrivateDockerd  # noqa: E402
from windlass.testing.netns import private_network  # noqa: E402
from windlass.testing.ports import free_port  # noqa: E402

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "7"))
SEARCH_PATH = f"{ROOT}/build/reference/compose/bin{os.pathsep}{os.environ['PATH']}"
COMPOSE = os.environ.get("COMPOSE_BIN") or shutil.which("docker-compose", path=SEARCH_PATH)
ROOT_FILES = ROOT / "build/apps/root.tar"
BASE_IMAGE = "python:bench"
POLL_SECONDS = 0.02
TIMEOUT_SECONDS = 180
APPLICATION = """\
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route

app = Starlette(routes=[Route("/", lambda request: PlainTextResponse("{version}"))])
"""
DOCKERFILE = f"""\
FROM {BASE_IMAGE}
WORKDIR /app
COPY requirements.txt .
RUN pip install --no-cache-dir --requirement requirements.txt
COPY . .
"""
COMPOSE_FILE = """\
name: bench
services:
  web:
    build: {build}
    command: [uvicorn, "web:app", --host=0.0.0.0, --port=8000]
    ports: ["{port}:8000"]
"""


@dataclass
class Side:
    name: str
    directory: Path
    port: int
    command: list[str]

    def response(self):
        connection = HTTPConnection("127.0.0.1", self.port, timeout=0.5)
        try:
            connection.request("GET", "/")
            return connection.getresponse().read().decode()
        except OSError, HTTPException:
            return None
        finally:
            connection.close()

    def deploy(self, version, environment):
        """Return the seconds until the first response of a new version, and how many requests failed meanwhile."""
        failures = 0
        with tempfile.TemporaryFile("w+") as log:
            started = time.perf_counter()
            (self.directory / "web.py").write_text(APPLICATION.format(version=version))
            with subprocess.Popen(self.command, cwd=self.directory, env=environment, stdout=log, stderr=log) as command:
                while (response := self.response()) != version:
                    failures += response is None
                    if command.poll() or time.perf_counter() - started > TIMEOUT_SECONDS:
                        command.kill()
                        log.seek(0)
                        sys.exit(f"{self.name} did not deploy the application:\n{log.read()}")
                    time.sleep(POLL_SECONDS)
                return time.perf_counter() - started, failures


def make_side(name, directory, build, command, **files):
    port = free_port()
    compose_file = COMPOSE_FILE.format(build=build, port=port)
    write_files(directory, {"compose.yaml": compose_file, "requirements.txt": "starlette\nuvicorn\n", **files})
    return Side(name, directory, port, command)


@contextmanager
def running_cluster(top, runtime, environment):
    config = (
        write_files(top, {"windlass.toml": '[plugins.config.windlass-hostagent]\nlog_root = ""\n'}) / "windlass.toml"
    )
    cluster = Cluster(top / "data", free_port(), environment, runtime=runtime, extra=["--config", str(config)])
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down("--purge")


def environment_in(top, daemon):
    with tarfile.open(ROOT_FILES) as tar:  # uv gets the wheels that pip finds in the base image
        for member in tar:
            if member.name.startswith("./wheels/"):
                (top / Path(member.name).name).write_bytes(tar.extractfile(member).read())
    write_files(top, {"uv.toml": f'no-index = true\nfind-links = ["{top}"]\n'})
    return os.environ | {
        "DOCKER_HOST": daemon.endpoint,
        "KUBECONFIG": str(top / "data/admin.kubeconfig"),
        "WINDLASS_DATA_DIR": str(top / "data"),
        "XDG_CACHE_HOME": str(top / "cache"),
        "UV_CONFIG_FILE": str(top / "uv.toml"),
    }


def compare(top, runtime, daemon):
    environment = environment_in(top, daemon)
    apply = [str(Path(sys.executable).with_name("windlass")), "apply", "-f", "compose.yaml"]
    sides = [
        make_side("Windlass", top / "ours", f'{{context: ., x-windlass: {{base: "{BASE_IMAGE}"}}}}', apply),
        make_side(
            "Compose",
            top / "theirs",
            ".",
            [COMPOSE, "--project-name=peer", "up", "--build", "--detach"],
            Dockerfile=DOCKERFILE,
        ),
    ]
    seconds = {side.name: [] for side in sides}
    with running_cluster(top, runtime, environment) as cluster:
        for number in range(ROUNDS + 1):
            for side in sides[:: -1 if number % 2 else 1]:
                os.sync()  # so that the other side's writes do not slow this one
                elapsed, failures = side.deploy(f"version {number}", environment)
                cluster.wait(lambda: len(cluster.get("pods", "-n", "bench")["items"]) == 1, TIMEOUT_SECONDS)
                if number:
                    seconds[side.name].append(elapsed)
                    print(f"{side.name}: {elapsed:.2f} s, {failures} failed requests", flush=True)
    daemon.remove_containers()
    ours, theirs = map(statistics.median, seconds.values())
    print(
        f"{runtime}: median {ours:.2f} s, Compose {theirs:.2f} s: "
        f"{ours / theirs:.2f} times its time (target: at most 1)"
    )
    print(f"load {os.getloadavg()[0]:.1f}")


def main():
    if not can(Ability.NODE) or not (COMPOSE and shutil.which("dockerd") and ROOT_FILES.exists()):
        raise SystemExit("skipped: needs a node's privileges, dockerd, docker-compose and `make build/apps/root.tar`")
    for runtime in sys.argv[1:] or ("docker", "process"):
        with (
            private_network(),
            PrivateDockerd.temporary(options=["--bridge="]) as daemon,
            tempfile.TemporaryDirectory() as top,
        ):
            daemon.docker("import", "--change=ENV PATH=/usr/local/bin:/usr/bin", str(ROOT_FILES), BASE_IMAGE)
            compare(Path(top), runtime, daemon)


if __name__ == "__main__":
    main()
