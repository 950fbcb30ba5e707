"""Image platforms: which of them run on this machine, and which is preferred."""

import platform
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

__all__ = ["machine_of", "native", "no_node_warning", "preference", "runs_on"]

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "i386": "386", "i686": "386", "loongarch64": "loong64"}
"""The kernel's names where they differ from those of OCI."""
ARM_VARIANTS = {
    "armv8l": ("v8", "v7", "", "v6", "v5"),
    "armv7l": ("v7", "", "v6", "v5"),
    "armv6l": ("v6", "v5", ""),
}
"""The variants that each 32-bit ARM machine runs, best first."""
BASELINES = ("", "v1", "v8", "v8.0")


def preference(spec: Mapping[str, Any], machine: str = "") -> tuple[int, str] | None:
    """Return a sort key that is lowest for the best platform, or None for one that does not run here.

    `spec` is an index entry's `platform` or an image's configuration. A missing field matches.
    `machine` is the `uname -m` of the machine that runs the image, by default this one's.
    """
    machine = machine or platform.machine()
    variant = str(spec.get("variant") or "")
    architecture = spec.get("architecture") or ""
    own = _architecture_of(machine)
    if (spec.get("os") or "linux") != "linux" or ARCHITECTURES.get(architecture, architecture) not in ("", own):
        return None
    if machine in ARM_VARIANTS:
        return (ARM_VARIANTS[machine].index(variant), "") if variant in ARM_VARIANTS[machine] else None
    # Later variants such as amd64/v3 need CPU features that this machine may lack.
    return (0, "") if variant in BASELINES else (1, variant)


def _architecture_of(machine: str) -> str:
    return "arm" if machine in ARM_VARIANTS else ARCHITECTURES.get(machine, machine)


def native(machine: str = "") -> str:
    """Return the platform of a machine, by default this one, such as `linux/amd64`."""
    return f"linux/{_architecture_of(machine or platform.machine())}"


def machine_of(name: str) -> str:
    """Return the `uname -m` for a platform such as `linux/arm64`. Raises ValueError unless it is one of Linux."""
    found = re.fullmatch(r"(?:linux/)?([a-z0-9_]+)(?:/(v[0-9.]+))?", name.lower())
    if found is None or found[1] == "linux":
        raise ValueError(f"{name!r} is not a Linux platform, such as linux/amd64 or linux/arm64")
    architecture, variant = found.groups()
    if architecture == "arm":
        return "armv6l" if variant == "v6" else "armv7l"
    return next((machine for machine, known in ARCHITECTURES.items() if known == architecture), architecture)


def runs_on(spec: Mapping[str, Any], architecture: str) -> bool:
    """Return whether a platform runs on a Node that reports an architecture such as `arm64`, or none that is known."""
    try:
        return preference(spec, machine_of(architecture)) is not None
    except ValueError:
        return True


def no_node_warning(name: str, specs: Sequence[Mapping[str, Any]], architectures: Iterable[str]) -> str:
    """Return the warning for an image with these platforms, or '' if a Node with one of the architectures runs it."""
    present = sorted(set(architectures))
    if not present or any(runs_on(spec, architecture) for spec in specs for architecture in present):
        return ""
    offered = ", ".join(sorted(set(map(describe, specs))))
    wanted = [f"linux/{architecture}" for architecture in present]
    warning = (
        f"no node can run {name}: it is for {offered}, and the nodes are {', '.join(wanted)}; "
        f"build or pull it with `--platform {wanted[0]}`"
    )
    return warning.encode("unicode_escape").decode()  # an archive's text must not control the terminal


def mismatch_warning(spec: Mapping[str, Any]) -> str:
    """Return the warning for an image that is labelled with another platform, or '' for one that runs here."""
    if preference(spec) is not None:
        return ""
    return f"the image is labelled {describe(spec)}, but this node is {native()}, so its programs may not run"


def describe(spec: Mapping[str, Any]) -> str:
    """Return a platform as `linux/arm/v7`."""
    parts = (spec.get("os") or "linux", spec.get("architecture"), spec.get("variant"))
    return "/".join(str(part) for part in parts if part)
