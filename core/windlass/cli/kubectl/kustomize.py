"""Build the manifests of `-k`."""

import shutil
import subprocess
import tempfile
from typing import IO

from windlass.cli.terminal import report
from windlass.errors import ConfigError

PROGRAMS = (("kustomize", "build"), ("kubectl", "kustomize"))
TIMEOUT_SECONDS = 600
"""A kustomization can download its bases."""


def build(directory: str, max_bytes: int) -> bytes:
    """Return at most so many bytes of the manifests that Kustomize generates. Raises ConfigError."""
    with tempfile.TemporaryFile() as output:
        name = _run(directory, output)
        output.seek(0)
        manifests = output.read(max_bytes)
    if not manifests.strip():
        raise ConfigError(f"{directory}: `{name}` generated no objects")
    return manifests


def _run(directory: str, output: IO[bytes]) -> str:
    """Write the manifests to `output`, and return the command's name."""
    command = next((command for command in PROGRAMS if shutil.which(command[0])), None)
    if command is None:
        raise ConfigError("-k needs kustomize or kubectl on the PATH; see https://kubernetes.io/docs/tasks/tools/")
    name = " ".join(command)
    try:
        done = subprocess.run(  # noqa: S603 - no shell, and `--` ends the options
            [*command, "--", directory],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.PIPE,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
    except subprocess.TimeoutExpired:
        raise ConfigError(f"{directory}: `{name}` did not finish within {TIMEOUT_SECONDS} s") from None
    except OSError as error:
        raise ConfigError(f"`{name}` cannot be started: {error.strerror}") from error
    messages = done.stderr.decode(errors="replace").strip()
    if done.returncode:
        raise ConfigError(f"{directory}: `{name}` failed: {messages}")
    if messages:
        report(messages, err=True)
    return name
