"""The input of one resolution: which versions are fixed, by whom, and how to explain a conflict with them."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from windlass.errors import PluginError
from windlass.version import OWN_DISTRIBUTION
from windlass_cluster.resolving.environments import Environment, describe_platform
from windlass_cluster.resolving.pip_process import PipError
from windlass_cluster.resolving.resolution import Resolution, follow_dependencies
from windlass_cluster.resolving.wheels import Wheel

_REQUESTED_FILE = re.compile(r"The user requested (\S+) (\S+) \(from .*\)")


@dataclass(frozen=True, slots=True)
class Request:
    """What the user asked for. `source` describes it without credentials. Without a `wheel`, an index supplies one."""

    source: str
    requirement: Requirement
    wheel: Wheel | None = None

    @property
    def name(self) -> str:
        """The normalized name of the distribution."""
        return canonicalize_name(self.requirement.name)


class Problem:
    """What pip is given for one environment.

    `placeholders` has the versions that the environment provides, and `wheels` the files that must be used. `locked`
    has the versions for libraries that must be added or replaced.
    """

    def __init__(
        self,
        requests: Sequence[Request],
        environment: Environment,
        pinned: Mapping[str, Sequence[Wheel]],
        preferred: Sequence[Wheel],
        *,
        replaceable: bool,
    ) -> None:
        self.requests = requests
        self.environment = environment
        self.preferred = preferred
        self.locked: Sequence[Requirement] = ()
        self._replaceable = replaceable
        self._users = {wheel.name: plugin for plugin, wheels in pinned.items() for wheel in wheels}
        self.wheels = {wheel.name: wheel for wheels in pinned.values() for wheel in wheels}
        for request in requests:
            if request.wheel is not None:
                self._add_wheel(request.wheel)
        installed = environment["distributions"]
        self.placeholders = {name: version for name, version in installed.items() if name not in self.wheels}
        fixed = {*self.placeholders, *self.wheels}
        self.constraints = [f"{wheel.name}=={wheel.version}" for wheel in preferred if wheel.name not in fixed]

    def _add_wheel(self, wheel: Wheel) -> None:
        existing = self.wheels.setdefault(wheel.name, wheel)
        if existing.sha256 != wheel.sha256:
            raise PluginError(
                f"the plugin {self._users[wheel.name]} uses another build of {wheel.name} ({existing.version}); "
                "name both in one command"
            )

    def all_constraints(self) -> list[str]:
        """Return the lines of pip's constraints file."""
        fixed = {*self.placeholders, *self.wheels, *(Requirement(line).name for line in self.constraints)}
        return [*self.constraints, *(str(pin) for pin in self.locked if canonicalize_name(pin.name) not in fixed)]

    def split(self, wheels: Mapping[str, Wheel]) -> list[Resolution]:
        """Return the part of pip's result that each request needs."""
        return [
            follow_dependencies(request.name, request.requirement.extras, wheels, self.environment)
            for request in self.requests
        ]

    def open_extras(self, resolutions: Sequence[Resolution]) -> bool:
        """Have pip read the real wheel of each library whose extras are needed. Return whether there was a new one."""
        needed = {canonicalize_name(used.name) for found in resolutions for used in found.provided if used.extras}
        names = needed.intersection(self.placeholders) - {OWN_DISTRIBUTION}
        for name in names:
            version = self.placeholders.pop(name)
            self.constraints.append(f"{name}=={version}")
        return bool(names)

    def release_conflicting(self, error: PipError) -> bool:
        """Let pip choose the version of each replaceable library in a conflict. Return whether there was one."""
        if not self._replaceable:
            return False
        conflicting = {canonicalize_name(name) for name, _ in _REQUESTED_FILE.findall("\n".join(error.conflict()))}
        names = conflicting.intersection(self.placeholders) - {OWN_DISTRIBUTION}
        for name in names:
            del self.placeholders[name]
        return bool(names)

    def explain(self, error: PipError) -> str:
        """Return pip's error in terms of the environment and the installed plugins."""
        conflict = error.conflict()
        if conflict:
            causes = dict.fromkeys(_REQUESTED_FILE.sub(self._describe_fixed, line) for line in conflict)
            return "the dependencies conflict: " + "; ".join(causes)
        missing = error.missing_requirement()
        if missing:
            return f"no wheel of {missing} was found for {describe_platform(self.environment)}:\n{error.last_lines()}"
        return f"pip failed:\n{error.last_lines()}"

    def _describe_fixed(self, found: re.Match[str]) -> str:
        name = canonicalize_name(found[1])
        if name in self.placeholders:
            return f"Windlass's environment has {name} {found[2]}"
        if name in self._users:
            return f"the installed plugin {self._users[name]} uses {name} {found[2]}"
        return f"{name} {found[2]} was requested"
