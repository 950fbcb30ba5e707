"""examples/framework: an orchestrator without Kubernetes' workload kinds, run as docs/extend/framework.md describes."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tomllib
from contextlib import nullcontext, suppress
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from tests.support.fresh import Fresh
from tests.support.manual import FILE, Shell, enter, sections
from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass.testing.ports import free_port

EXAMPLE = ROOT / "examples/framework"
GUIDE = sections("extend/framework.md")
INSTALLATION = re.search(r"```sh\n(.*?)```", GUIDE["Run the example"], re.DOTALL)[1]
"""Not run: the fixtures install the core and the example without a package index."""
SERVER = """
import asyncio, json, pathlib, sys
from tests.support.api_server import serving

async def main():
    async with serving(pathlib.Path(sys.argv[1]), "memory://", pathlib.Path(sys.argv[2])) as server:
        groups = (await server.ok("GET", "/apis"))["groups"]
        paths = ["/api/v1", *("/apis/" + group["preferredVersion"]["groupVersion"] for group in groups)]
        served = [resource["name"] for path in paths for resource in (await server.ok("GET", path))["resources"]]
        await server.ok("GET", "/openapi/v3/api/v1")
        print(json.dumps({"served": served, "imported": list(sys.modules)}))

asyncio.run(main())
"""
IMPORT_ALL = "import importlib, sys; [importlib.import_module(name) for name in sys.argv[1:]]"
MAX_DEPENDENCIES = 20
MAX_MEGABYTES = 70


@pytest.fixture
def variables(tmp_path):
    """An environment in which the example is installed. test_examples.py installs it with pip."""
    project = tomllib.loads((EXAMPLE / "pyproject.toml").read_text())["project"]
    metadata = tmp_path / "site" / "windlass_scripts-0.1.0.dist-info"
    metadata.mkdir(parents=True)
    (metadata / "METADATA").write_text(f"Name: {project['name']}\nVersion: {project['version']}\n")
    entries = "".join(f"{name} = {module}\n" for name, module in project["entry-points"]["windlass"].items())
    (metadata / "entry_points.txt").write_text(f"[windlass]\n{entries}")
    return {**os.environ, "PYTHONPATH": f"{metadata.parent}{os.pathsep}{EXAMPLE}"}


class Reader(Shell):
    """One shell for the whole guide, which exports variables and starts jobs."""

    def __init__(self, bash, folder):
        replacements = {"7443": str(free_port()), "/srv/runner": str(folder), INSTALLATION: "true\n"}
        super().__init__({}, folder, replacements, varying=(r"disk-\S+ +(?:one|two)",))
        self.bash = bash

    def run(self, script):
        return enter(self.bash, script)

    def session(self):
        return nullcontext(self.bash)

    def get(self, plural):
        return json.loads(self.run(f"windlass get {plural} -o json"))["items"]

    def wait_for_run(self, script, phase):
        def find():
            runs = [run for run in self.get("runs") if run["metadata"]["name"].startswith(script)]
            return next((run for run in runs if run["status"]["phase"] == phase), None)

        return wait_until(find)


@pytest.fixture
def core(tmp_path_factory, build_wheels):
    """The core, built from a copy of its folder alone. pip fails if the wheel requires more than that folder declares."""
    source = tmp_path_factory.mktemp("source") / "core"
    shutil.copytree(ROOT / "core", source, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info", "build"))
    declared = tomllib.loads((source / "pyproject.toml").read_text())["project"]["dependencies"]
    libraries = {Requirement(line).name for line in declared}  # one has a second line for a platform
    assert len(libraries) <= MAX_DEPENDENCIES
    fresh = Fresh(tmp_path_factory.mktemp("core"), declared)
    fresh.pip("install", "--no-index", *build_wheels(source))
    return fresh


@pytest.fixture
def reader(core, variables, tmp_path):
    """A shell whose `windlass` is that of the core alone."""
    shell = Shell({**variables, "WINDLASS_DATA_DIR": str(tmp_path / "data")}, tmp_path)
    Path(shell.path, "kubectl").symlink_to(shutil.which("kubectl"))
    Path(shell.path, "windlass").unlink()
    Path(shell.path, "windlass").symlink_to(core.root / "bin/windlass")
    environment = {**variables, "PATH": shell.path, "KUBECACHEDIR": str(tmp_path / "cache")}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    command = ["bash", "-euo", "pipefail"]
    with subprocess.Popen(command, cwd=tmp_path, env=environment, text=True, process_group=0, **pipes) as bash:
        yield Reader(bash, tmp_path)
        with suppress(ProcessLookupError):
            os.killpg(bash.pid, signal.SIGTERM)
    shell.run("windlass down --purge")


def check_installation(core):
    """It is within its limits, and every module imports, except the test kit and the mypy plugin."""
    files = [path.relative_to(core.packages) for path in (core.packages / "windlass").rglob("*.py")]
    files = [path for path in files if path.parts[1] != "testing" and path.stem != "mypy_plugin"]
    assert files
    size = subprocess.check_output(["du", "-smL", "--exclude=pip", "--exclude=pip-*", core.packages], text=True)
    assert int(size.split()[0]) <= MAX_MEGABYTES
    modules = (".".join(path.with_suffix("").parts) for path in files if path.stem != "__main__")
    core.python("-c", IMPORT_ALL, *(name.removesuffix(".__init__") for name in modules))


@pytest.mark.long
@pytest.mark.kubectl
def test_the_guide_runs_scripts_on_two_workers_with_the_core_alone(core, reader):
    check_installation(core)
    assert "needs a full installation of Windlass" in reader.run("windlass hello || true")
    reader.follow_example("extend/framework.md")
    wait_until(lambda: len(reader.get("workers")) == 2)

    reader.follow("extend/framework.md", "Trigger a script")
    assert "How many finished Runs to keep" in reader.run("kubectl explain script.spec")
    report = reader.wait_for_run("report", "Running")
    assert "Filesystem" in reader.wait_for_run("disk", "Succeeded")["status"]["output"]
    wait_until(lambda: {run["spec"].get("worker") for run in reader.get("runs")} >= {"one", "two"})
    results = reader.follow("extend/framework.md", "Read the results")
    assert results.split()[:4] == ["NAME", "WORKER", "PHASE", "AGE"]
    assert "@every 2s" in results
    assert "report" in reader.run("(kubectl get scripts --watch --request-timeout 1s 2>&1 || true)")

    status = reader.follow("extend/framework.md", "Replace the policy")
    assert "pack" in status
    assert "warning" not in status
    assert reader.wait_for_run("report", "Running")["metadata"]["uid"] == report["metadata"]["uid"]
    assert "warning" not in reader.run("windlass plugins list")

    # The whole takes over the running control plane, at first with `built_in = []`.
    reader.run(f"hash -p {Path(sys.executable).with_name('windlass')} windlass")
    assert "warning" not in reader.run("windlass up && windlass status")
    assert "script.scripts.example.org/disk" in reader.run("windlass restart && windlass apply -f scripts.yaml")
    assert "script.scripts.example.org/disk" in reader.follow("extend/framework.md", "Move to the full installation")
    assert "objects" in reader.run("windlass backup backup.file")
    assert "warning" not in reader.run("windlass plugins list")
    assert "[manager]" in reader.run("windlass config show")
    assert "FAILED" not in reader.run("windlass doctor")
    assert "need the plugin windlass-hostagent" in reader.run("windlass up --nodes 2 || true")

    reader.run("windlass down && windlass up")
    assert len(reader.get("scripts")) == 2
    reader.run("hash -r")  # the core stops what the whole has started
    assert "its data removed" in reader.follow("extend/framework.md", "Clean up")
    assert not (reader.folder / "data").exists()


def test_the_server_neither_serves_nor_imports_a_workload_kind(variables, tmp_path):
    config = dict(FILE.findall(GUIDE["Run the example"]))["windlass.toml"]
    (tmp_path / "windlass.toml").write_text(config)
    command = [sys.executable, "-c", SERVER, tmp_path, tmp_path / "windlass.toml"]
    output = subprocess.check_output(command, env=variables, cwd=EXAMPLE.parents[1], text=True)
    found = json.loads(output.splitlines()[-1])
    essential = {"namespaces", "leases", "events", "pluginreports"}
    assert {name.partition("/")[0] for name in found["served"]} == {*essential, "scripts", "runs", "workers"}
    assert "scripts/trigger" in found["served"]
    workloads = tuple(f"windlass_kinds.{name}" for name in ("apps", "batch", "core.plugin", "core.v1.pods"))
    assert [module for module in found["imported"] if module.startswith(workloads)] == []
