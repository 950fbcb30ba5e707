"""Load one case with both sides. A verdict is a model, or the message of a rejection."""

import errno
import json
import os
import posixpath
import shutil
import subprocess
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from windlass_compose.loading import ComposeError, Source, find_files, load_project

ROOT = "/cases"
"""Replaces the temporary directory in the reference's verdicts."""
PREFIX = Path(__file__).parents[3] / "build/reference/compose/bin"
VARIABLES = {"HOME": "/home/user", "SET": "value", "EMPTY": "", "NUMBER": "3"}
# Their keys are the user's own, also those that start with `x-`.
_OWN_KEYS = {"services", "environment", "labels", "annotations", "args", "options", "driver_opts", "depends_on"}


@dataclass(frozen=True)
class Case:
    files: dict[str, str]
    """By path, relative to the working directory `project`."""
    variables: dict[str, str] = field(default_factory=dict)
    options: dict[str, list[str]] = field(default_factory=dict)
    """The values of `--file`, `--profile`, `--env-file` and `--project-name`."""


class MemoryFiles:
    def __init__(self, contents):
        self.contents = contents

    def read(self, path, max_bytes):
        if path not in self.contents:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        return self.contents[path][:max_bytes]


def load(case):
    """Return Windlass's project. Raises ComposeError."""
    directory = f"{ROOT}/project"
    contents = {posixpath.normpath(f"{directory}/{path}"): text.encode() for path, text in case.files.items()}
    source = Source(MemoryFiles(contents), VARIABLES | case.variables, directory)
    paths = case.options.get("file") or [posixpath.relpath(path, directory) for path in find_files(".", source)]
    return load_project(
        {path: case.files[path].encode() for path in paths},
        source,
        name="".join(case.options.get("project-name", ())),
        profiles=case.options.get("profile", ()),
        env_files=case.options.get("env-file", ()),
    )


def windlass_verdict(case):
    try:
        return comparable(load(case).model)
    except ComposeError as error:
        return str(error)


def reference_verdict(case):
    with tempfile.TemporaryDirectory() as root:
        directory = Path(root, "project")
        directory.mkdir()
        for path, text in case.files.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        options = [f"--{option}={value}" for option, values in case.options.items() for value in values]
        verdict = run_reference(directory, options, VARIABLES | case.variables)
    return json.loads(json.dumps(verdict).replace(root, ROOT))


def run_reference(directory, options, variables):
    program = shutil.which(os.environ.get("DOCKER_COMPOSE", "docker-compose"), path=f"{PREFIX}:{os.environ['PATH']}")
    if program is None:
        raise SystemExit("docker-compose is missing: run `.ci/setup reference`, or set DOCKER_COMPOSE to its path")
    command = [program, *options, "config", "--format=json"]
    result = subprocess.run(command, cwd=directory, env=variables, capture_output=True, text=True, check=False)
    if result.returncode:
        return " ".join(line for line in result.stderr.splitlines() if not line.startswith("time="))[:300]
    return comparable(json.loads(result.stdout.replace("$$", "$")))


def comparable(model):
    """Return a model without the `x-` keys below the top level, which the reference does not print."""
    return {key: value if key.startswith("x-") else _without_extensions(value, key) for key, value in model.items()}


def _without_extensions(value, parent):
    if isinstance(value, list):
        return [_without_extensions(item, "") for item in value]
    if not isinstance(value, dict):
        return value
    kept = [key for key in value if parent in _OWN_KEYS or not key.startswith("x-")]
    return {key: _without_extensions(value[key], key) for key in kept}


def differences(expected, found, path=""):
    """Return a line for each difference between two verdicts. Any two rejections are the same."""
    if isinstance(expected, dict) and isinstance(found, dict):
        return [
            line
            for key in sorted(expected.keys() | found.keys())
            for line in differences(expected.get(key, ...), found.get(key, ...), f"{path}.{key}")
        ]
    if expected == found or (not path and isinstance(expected, str) and isinstance(found, str)):
        return []
    return [f"{path or 'verdict'}: reference {expected!r:.400}, Windlass {found!r:.400}"]
