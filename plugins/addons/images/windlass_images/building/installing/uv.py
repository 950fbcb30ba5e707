"""Runs uv for the image's interpreter. The calls block."""

import os
import re
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from uv import find_uv_bin

from windlass.plugin.hostfs.files import staging_directory
from windlass_images.building.errors import BuildError, Report
from windlass_images.building.indexes import TRUE
from windlass_images.building.interpreter import Interpreter

UV_SECONDS = 3600
CONSTRAINTS = ("UV_CONSTRAINT", "UV_OVERRIDE", "UV_EXCLUDE")
BUILDING = re.compile(r"^ *Building ([\w.=+!-]+)", re.MULTILINE)
PROGRESS = re.compile(r"\A.*?^(?=error: | *\N{MULTIPLICATION SIGN} )", re.MULTILINE | re.DOTALL)
"""What comes before the error."""
MANYLINUX_MINORS = (17, 28, *range(31, 41))
"""The versions of glibc that uv's `--python-platform` has."""


class UvError(BuildError):
    """uv has failed. The message is its output."""


def uv_platform(interpreter: Interpreter) -> str:
    """Return uv's name for the newest platform whose wheels run on an interpreter. Raises BuildError."""
    if interpreter.machine not in ("x86_64", "aarch64"):
        raise BuildError(f"dependencies cannot be installed for {interpreter.machine}; write a Dockerfile")
    if interpreter.glibc_minor is None:
        return f"{interpreter.machine}-unknown-linux-musl"
    usable = [minor for minor in MANYLINUX_MINORS if minor <= interpreter.glibc_minor]
    if not usable:
        raise BuildError(f"the base image's glibc 2.{interpreter.glibc_minor} is too old; choose a newer base image")
    return f"{interpreter.machine}-manylinux_2_{usable[-1]}"


def target_options(interpreter: Interpreter) -> list[str]:
    """Return the options with which `uv pip` chooses packages for an interpreter."""
    return [f"--python-version={interpreter.version}", f"--python-platform={uv_platform(interpreter)}"]


@dataclass(frozen=True, slots=True)
class Uv:
    """uv in a project's directory. `variables` replace the `UV_*` variables of this process."""

    directory: Path
    variables: Mapping[str, str]
    report: Report

    def without_constraints(self) -> Self:
        """Return a uv for packages whose versions are chosen already, or are not the project's."""
        kept = {name: value for name, value in self.variables.items() if name not in CONSTRAINTS}
        return replace(self, variables=kept)

    def is_set(self, name: str) -> bool:
        """Return whether a variable turns a switch on."""
        return self.variables.get(name, "").lower() in TRUE

    def run(self, command: str, *arguments: str, text: str = "", variables: Mapping[str, str] | None = None) -> str:
        """Run a command such as `pip install` with `text` as its input, and return its output. Raises UvError."""
        # uv needs some interpreter, but the target's version and platform replace its own.
        common = ["--python", sys.executable, "--no-python-downloads", "--no-progress", "--color=never"]
        if self.is_set("UV_NO_INDEX"):
            common.append("--no-index")
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("UV_")}
        inherited["TMPDIR"] = staging_directory()  # for the build code of packages
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                [find_uv_bin(), *command.split(), *common, *arguments],
                input=os.fsencode(text),
                cwd=self.directory,
                env={**inherited, **(variables or {}), **self.variables},
                capture_output=True,
                check=False,
                timeout=UV_SECONDS,
            )
        except subprocess.TimeoutExpired:
            raise UvError(f"`uv {command}` did not finish within {UV_SECONDS} s") from None
        log = done.stderr.decode(errors="replace")
        for package in dict.fromkeys(BUILDING.findall(log)):
            self.report(f"{package} has no wheel, so its own build code ran on this machine, as it does under pip")
        if done.returncode:
            raise UvError(PROGRESS.sub("", log).strip())
        return os.fsdecode(done.stdout)
