"""What an installation into Windlass's environment would break among the packages that stay."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from windlass.plugin.loading.requirements import Need, Packages, direct_needs, find_needs
from windlass.plugin.loading.shared_modules import find_shared_modules
from windlass.version import OWN_DISTRIBUTION

Changes = Mapping[str, str]
"""By normalized name, the versions that an installer would install."""


@dataclass(frozen=True, slots=True)
class Conflict:
    """A change that must not happen. With `constraint`, the installer may find another solution."""

    constraint: str
    reason: str
    change: str


def find_conflicts(packages: Packages, from_cluster: Packages, changes: Changes) -> list[Conflict]:
    """Return the changes that Windlass or a plugin rejects. The installer checks the changed packages' own needs."""
    broken = [need for need in find_needs(packages, replaced=changes) if _is_broken(need, packages, changes)]
    conflicts = [Conflict(need.constraint, str(need), f"{need.name} {changes[need.name]}") for need in broken]
    # The environment's copy would hide the cluster's, and the machine would reject every later rollout.
    hidden = (changes.keys() & from_cluster.keys()) - {need.name for need in broken}
    for name in sorted(hidden):
        version = from_cluster[name].version
        if changes[name] != version:
            users = sorted({need.root.title for need in find_needs(from_cluster) if need.name == name})
            reason = f"{name} {version} was installed with --cluster"
            if users:
                reason += f" for {' and '.join(users)}"
            conflicts.append(Conflict(f"{name}=={version}", reason, f"{name} {changes[name]}"))
    return conflicts


def find_overwrites(packages: Packages, requested: Packages) -> list[str]:
    """Describe the modules that the requested distributions share with each other, or with one that stays."""
    shared = find_shared_modules({**packages, **requested}.values())
    return [str(found) for found in shared if not found.names.isdisjoint(requested)]


def find_side_effects(packages: Packages, changes: Changes) -> Iterator[str]:
    """Describe the broken requirements that may not matter: those of other programs, and of the plugins' extras.

    No installer records which extras it has installed.
    """
    for package in packages.values():
        if package.name in changes or package.name == OWN_DISTRIBUTION:
            continue
        broken: dict[str, str] = {}
        for extra in ("", *(package.extras if package.plugins else ())):
            purpose = f" for its extra {extra}" if extra else ""
            for need in direct_needs(package, package, extra):
                if _is_broken(need, packages, changes):
                    description = f"{need}{purpose}, but {need.name} changes to {changes[need.name]}"
                    broken.setdefault(need.constraint, description)
        yield from broken.values()


def _is_broken(need: Need, packages: Packages, changes: Changes) -> bool:
    return need.name in changes and need.is_met(packages) and not need.accepts(changes[need.name])
