"""The environment of a Linux machine that cannot be queried, because it is elsewhere or has not joined yet."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

from windlass.errors import ConfigError
from windlass_cluster.resolving.environments import Environment

MACHINES = {"amd64": "x86_64", "x86_64": "x86_64", "arm64": "aarch64", "aarch64": "aarch64"}
OLDEST_PYTHON_MINOR = 14
OLDEST_GLIBC = "2.34"
"""That of RHEL 9, the oldest supported distribution."""
LEGACY_TAGS = {17: "manylinux2014", 12: "manylinux2010", 5: "manylinux1"}
"""The names that wheels for these minor versions of glibc had before PEP 600."""


@dataclass(frozen=True, slots=True)
class Platform:
    """What decides which wheels a machine needs. `machine` is its `uname -m`, and `python` a version such as 3.14."""

    machine: str
    python: str
    glibc: str = OLDEST_GLIBC

    @classmethod
    def parse(cls, architecture: str, python: str, glibc: str = OLDEST_GLIBC) -> Self:
        """Return the platform for values such as `linux/arm64`, `3.14` and `2.34`. Raises ConfigError."""
        machine = MACHINES.get(architecture.removeprefix("linux/"))
        if machine is None:
            raise ConfigError(f"unsupported platform {architecture!r}; use linux/amd64 or linux/arm64")
        found = re.fullmatch(r"3\.([0-9]{2})(?:\.[0-9]+)?", python)
        if not found or int(found[1]) < OLDEST_PYTHON_MINOR:
            raise ConfigError(f"unsupported Python version {python!r}; use 3.{OLDEST_PYTHON_MINOR} or a later one")
        if not re.fullmatch(r"2\.[0-9]{2}", glibc):
            raise ConfigError(f"invalid glibc version {glibc!r}; use one such as {OLDEST_GLIBC}")
        return cls(machine, f"3.{found[1]}", glibc)

    def __str__(self) -> str:
        return f"Python {self.python} on {self.machine}"


def environment_of(platform: Platform, distributions: Mapping[str, str]) -> Environment:
    """Return what `describe_environment` would return on such a machine, if it had these distributions."""
    # The first release of a series needs every library that a later one needs.
    full_version = f"{platform.python}.0"
    markers = {
        "implementation_name": "cpython",
        "implementation_version": full_version,
        "os_name": "posix",
        "platform_machine": platform.machine,
        "platform_python_implementation": "CPython",
        "platform_system": "Linux",
        "python_full_version": full_version,
        "python_version": platform.python,
        "sys_platform": "linux",
    }
    return {
        "markers": markers,
        "abis": [f"cp{platform.python.replace('.', '')}"],
        "platforms": _platform_tags(platform),
        "distributions": dict(distributions),
    }


def _platform_tags(platform: Platform) -> list[str]:
    newest = int(platform.glibc.partition(".")[2])
    oldest = 5 if platform.machine == "x86_64" else 17
    tags = []
    for minor in range(newest, oldest - 1, -1):
        tags.append(f"manylinux_2_{minor}_{platform.machine}")
        if minor in LEGACY_TAGS:
            tags.append(f"{LEGACY_TAGS[minor]}_{platform.machine}")
    return [*tags, f"linux_{platform.machine}"]
