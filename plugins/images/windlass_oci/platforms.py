"""Image platforms: which of them run on this machine, and which is preferred."""

import platform
from collections.abc import Mapping
from typing import Any

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "i386": "386", "i686": "386", "loongarch64": "loong64"}
"""The kernel's names where they differ from those of OCI."""
ARM_VARIANTS = {
    "armv8l": ("v8", "v7", "", "v6", "v5"),
    "armv7l": ("v7", "", "v6", "v5"),
    "armv6l": ("v6", "v5", ""),
}
"""The variants that each 32-bit ARM machine runs, best first."""
BASELINES = ("", "v1", "v8", "v8.0")


def preference(spec: Mapping[str, Any]) -> tuple[int, str] | None:
    """Return a sort key that is lowest for the best platform, or None for one that does not run here.

    `spec` is an index entry's `platform` or an image's configuration. A missing field matches.
    """
    machine = platform.machine()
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


def native() -> str:
    """Return this machine's platform, such as `linux/amd64`."""
    return f"linux/{_architecture_of(platform.machine())}"


def mismatch_warning(spec: Mapping[str, Any]) -> str:
    """Return the warning for an image that is labelled with another platform, or '' for one that runs here."""
    if preference(spec) is not None:
        return ""
    return f"the image is labelled {describe(spec)}, but this node is {native()}, so its programs may not run"


def describe(spec: Mapping[str, Any]) -> str:
    """Return a platform as `linux/arm/v7`."""
    parts = (spec.get("os") or "linux", spec.get("architecture"), spec.get("variant"))
    return "/".join(str(part) for part in parts if part)
