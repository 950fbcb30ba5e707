"""Find distributions that have the same module.

An installer overwrites one copy without a word, and deletes it with either distribution. Among the cluster's plugins,
the first copy hides the other.
"""

import csv
from collections.abc import Iterable
from dataclasses import dataclass

from windlass.plugin.loading.requirements import Package
from windlass.version import OWN_DISTRIBUTION

STRAY_PACKAGES = frozenset({"..", "test", "tests", "doc", "docs", "example", "examples", "setup", "conftest"})
"""Many wheels have these by mistake, and nothing imports them."""


@dataclass(frozen=True, slots=True)
class SharedModule:
    """A module of which two distributions have different copies."""

    module: str
    first: Package
    second: Package

    @property
    def names(self) -> frozenset[str]:
        """The names of the two distributions."""
        return frozenset({self.first.name, self.second.name})

    def __str__(self) -> str:
        return f"{self.first.title} and {self.second.title} both have the module {self.module}"


def find_shared_modules(packages: Iterable[Package]) -> list[SharedModule]:
    """Return one module for each such pair that includes a third-party plugin.

    Libraries often come in variants with the same modules. Windlass's own are left to `installation`.
    """
    others = [package for package in packages if package.name != OWN_DISTRIBUTION]
    if not any(package.is_third_party_plugin for package in others):
        return []
    owners: dict[str, tuple[Package, str]] = {}
    found: dict[tuple[str, str], SharedModule] = {}
    for package in others:
        for module, digest in _modules_of(package).items():
            first, first_digest = owners.setdefault(module, (package, digest))
            is_same = first is package or (bool(digest) and digest == first_digest)
            if not is_same and (first.plugins or package.plugins):
                found.setdefault((first.name, package.name), SharedModule(module, first, package))
    return list(found.values())


def _modules_of(package: Package) -> dict[str, str]:
    """Return the hash of each module by name. `Distribution.files` would take ten times as long."""
    record = package.distribution.read_text("RECORD") if package.distribution else None
    modules = {}
    for row in csv.reader((record or "").splitlines()):
        if len(row) < 2 or not row[0].endswith(".py"):
            continue
        parts = row[0].removesuffix(".py").removesuffix("/__init__").split("/")
        if parts[0] not in STRAY_PACKAGES:
            modules[".".join(parts)] = row[1]
    return modules
