"""Select, from the wheels that pip has chosen, those that one distribution needs."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from windlass_cluster.resolving.environments import Environment, applies
from windlass_cluster.resolving.wheels import Wheel


@dataclass(slots=True)
class Resolution:
    """What a distribution needs in one environment.

    `wheels` starts with its own. `provided` has the requirements that the environment satisfies, `skipped` those whose
    markers are false in it, and `missing` those that neither it nor a wheel satisfies.
    """

    wheels: list[Wheel] = field(default_factory=list)
    extras: list[str] = field(default_factory=list)
    provided: list[Requirement] = field(default_factory=list)
    skipped: list[dict[str, str]] = field(default_factory=list)
    missing: list[Requirement] = field(default_factory=list)

    def as_build(self) -> dict[str, Any]:
        """Return the files, and the conditions under which they suit another environment, as JSON."""
        python = SpecifierSet(",".join(wheel.requires_python for wheel in self.wheels))
        provided = {f"{canonicalize_name(needed.name)}{needed.specifier}" for needed in self.provided}
        return {
            "files": [wheel.as_file() for wheel in self.wheels],
            "extras": self.extras,
            "python": str(python),
            "provided": sorted(provided),
            "skipped": self.skipped,
        }


def follow_dependencies(
    root: str, extras: Iterable[str], wheels: Mapping[str, Wheel], environment: Environment
) -> Resolution:
    """Return the part of `wheels` that `root` needs. What is not among them comes from the environment. Pure."""
    resolution = Resolution([wheels[root]], sorted(extras))
    visits = [(root, extra) for extra in ("", *resolution.extras)]
    for parent, extra in visits:  # it grows while dependencies are found
        for needed in _dependencies(wheels[parent], extra, environment, resolution.skipped):
            name = canonicalize_name(needed.name)
            installed = environment["distributions"].get(name)
            wheel = wheels.get(name)
            if installed and (wheel is None or wheel.version == installed):
                resolution.provided.append(needed)
            elif wheel is None:
                resolution.missing.append(needed)
            elif wheel not in resolution.wheels:
                resolution.wheels.append(wheel)
            if wheel is not None:
                wanted = [(name, its_extra) for its_extra in ("", *sorted(needed.extras))]
                visits.extend(visit for visit in wanted if visit not in visits)
    return resolution


def _dependencies(
    wheel: Wheel, extra: str, environment: Environment, skipped: list[dict[str, str]]
) -> list[Requirement]:
    """Return the requirements that apply with an extra, and add to `skipped` those that apply only elsewhere."""
    found = []
    for needed in wheel.requires:
        if needed.marker is None or applies(needed.marker, environment, extra):
            found.append(needed)
            continue
        named_extras = re.findall(r'extra == "([^"]*)"', str(needed.marker))
        needed_with = [canonicalize_name(name) for name in named_extras or [""]]  # '' stands for no extra
        if canonicalize_name(extra) in needed_with:
            skipped.append({"name": needed.name, "marker": str(needed.marker), "extra": extra})
    return found
