"""Check the requirements of Windlass and of all plugins of a machine together, from their metadata alone.

They share one process, and so one version of each library. An installer considers only what it is asked to install, and
does not see the cluster's plugins or the plugin files.
"""

import re
import tomllib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from typing import Self

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion

from windlass.distributions import installed_distributions
from windlass.errors import PluginError
from windlass.plugin.files import PluginFile
from windlass.plugin.loading.entry_points import PROJECT
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION

NEEDS_FORMER_NAME = (
    f"the plugin or one of its libraries depends on `{FORMER_DISTRIBUTION}`, which is an unrelated project on PyPI. "
    f"Replace that name with `{OWN_DISTRIBUTION}` in its `dependencies`"
)
_SCRIPT_BLOCK = re.compile(r"^# /// script$\s(?P<content>(^#(| .*)$\s)+)^# ///$", re.MULTILINE)
"""The inline metadata of PEP 723."""


@dataclass(frozen=True, slots=True)
class Package:
    """A distribution or a plugin file. `name` is normalized, or the file's path. `plugins` is empty for a library."""

    name: str
    version: str
    requires: Sequence[str] = ()
    plugins: Sequence[str] = ()
    extras: Sequence[str] = ()
    distribution: metadata.Distribution | None = None

    @classmethod
    def of_file(cls, file: PluginFile) -> Self:
        """Return a plugin file with the dependencies that it declares. Raises PluginError if they are invalid."""
        return cls(str(file.path), "", _declared_in(file.path), (file.name,))

    @property
    def title(self) -> str:
        """The name and the version, for messages."""
        return f"{self.name} {self.version}" if self.version else f"the plugin file {self.name}"

    @property
    def is_third_party_plugin(self) -> bool:
        """Whether it has plugins, and is not Windlass."""
        return bool(self.plugins) and self.name != OWN_DISTRIBUTION


Packages = Mapping[str, Package]
"""By name, what a process would import."""


@dataclass(frozen=True, slots=True)
class Need:
    """A requirement of `owner`, which is `root` or one of its libraries."""

    root: Package
    owner: Package
    requirement: Requirement

    @property
    def name(self) -> str:
        """The normalized name of what is needed."""
        return canonicalize_name(self.requirement.name)

    @property
    def constraint(self) -> str:
        """The name and the accepted versions."""
        return f"{self.name}{self.requirement.specifier}"

    def accepts(self, version: str) -> bool:
        """Return whether a version satisfies the requirement."""
        if not self.requirement.specifier:
            return True
        try:
            return self.requirement.specifier.contains(version, prereleases=True)
        except InvalidVersion:
            return False

    def is_met(self, packages: Packages) -> bool:
        """Return whether an accepted version is installed."""
        return self.name in packages and self.accepts(packages[self.name].version)

    def __str__(self) -> str:
        through = "" if self.owner is self.root else f" through {self.owner.title}"
        return f"{self.root.title} needs {self.constraint}{through}"


def read_packages(path: Iterable[str], files: Iterable[PluginFile] = ()) -> dict[str, Package]:
    """Return the distributions on a module path, of which the first of each name counts, and the plugin files."""
    packages: dict[str, Package] = {}
    for distribution in installed_distributions(path):
        with suppress(OSError, ValueError, TypeError, AttributeError):  # an installer has left it incomplete
            package = _package_of(distribution)
            packages.setdefault(package.name, package)
    for file in files:
        with suppress(PluginError):  # `plugins check` reports it
            packages[str(file.path)] = Package.of_file(file)
    return packages


def _package_of(distribution: metadata.Distribution) -> Package:
    fields = distribution.metadata
    name = canonicalize_name(fields.get_all("Name", [""])[0], validate=True)
    requires = fields.get_all("Requires-Dist") or distribution.requires or ()
    plugins = [entry.name for entry in distribution.entry_points.select(group=PROJECT)]
    version = fields.get_all("Version", ["0"])[0]
    return Package(name, version, requires, plugins, fields.get_all("Provides-Extra", []), distribution)


def _declared_in(path: Path) -> list[str]:
    try:
        block = _SCRIPT_BLOCK.search(path.read_text(errors="replace"))
    except OSError:  # the import reports it
        return []
    if block is None:
        return []
    text = re.sub(r"^# ?", "", block["content"], flags=re.MULTILINE)
    try:
        declared = tomllib.loads(text).get("dependencies", [])
        if not isinstance(declared, list):
            raise TypeError("it is not a list")  # noqa: TRY301 - one message for every mistake
        return [str(Requirement(line)) for line in declared]
    except (ValueError, TypeError) as error:
        reason = str(error).splitlines()[0]
        raise PluginError(f"{path}: cannot read `dependencies` in its `# /// script` block: {reason}") from None


def direct_needs(root: Package, owner: Package, extra: str = "") -> Iterator[Need]:
    """Yield the requirements of `owner` that apply on this machine, with an extra if one is given."""
    for text in owner.requires:
        with suppress(InvalidRequirement):  # old releases have such lines, which nothing can satisfy
            requirement = Requirement(text)
            if canonicalize_name(requirement.name) == FORMER_DISTRIBUTION:  # it was installed with an earlier release
                continue
            if requirement.marker is None or requirement.marker.evaluate({"extra": extra}):
                yield Need(root, owner, requirement)


def find_needs(packages: Packages, replaced: Collection[str] = ()) -> list[Need]:
    """Return what Windlass and the plugins need, directly or not, apart from what the `replaced` packages need."""
    needs: dict[tuple[str, str, str], Need] = {}
    for root in packages.values():
        if not root.plugins or root.name in replaced:
            continue
        visits = [(root.name, "")]
        for name, extra in visits:  # it grows while libraries are found
            for need in direct_needs(root, packages[name], extra):
                needs.setdefault((root.name, name, need.constraint), need)
                if need.name not in packages or need.name in replaced:
                    continue
                # Another plugin, or Windlass, is a root of its own.
                extras = [] if packages[need.name].plugins else [""]
                wanted = [(need.name, its_extra) for its_extra in (*extras, *sorted(need.requirement.extras))]
                visits.extend(visit for visit in wanted if visit not in visits)
    return list(needs.values())


def find_unmet(packages: Packages) -> list[Need]:
    """Return the requirements of Windlass and of the plugins that the packages do not satisfy."""
    return [need for need in find_needs(packages) if not need.is_met(packages)]


def find_newly_unmet(before: Packages, after: Packages) -> list[Need]:
    """Return the requirements that a change breaks. One that was broken before must not prevent other changes."""
    known = {(need.owner.name, need.constraint) for need in find_unmet(before)}
    return [need for need in find_unmet(after) if (need.owner.name, need.constraint) not in known]


def describe_unmet(need: Need, packages: Packages, verb: str = "has") -> str:
    """Return a requirement, what the machine has instead, and which plugins need that."""
    if need.name not in packages:
        return f"{need}, but this machine {verb} no {need.name}"
    others = {
        other.root.title
        for other in find_needs(packages)
        if other.name == need.name and other.root.name != need.root.name and other.is_met(packages)
    }
    users = f", for {' and '.join(sorted(others))}" if others else ""
    return f"{need}, but this machine {verb} {packages[need.name].title}{users}"
