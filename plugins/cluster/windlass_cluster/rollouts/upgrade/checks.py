"""Decide from the machines' reports whether an upgrade or a restart may start."""

import zipfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple, Self

from packaging.version import Version

from windlass import version
from windlass.version import OWN_DISTRIBUTION
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.client import Machine
from windlass_cluster.rollouts.model import Report, RolloutError
from windlass_cluster.rollouts.plugins.overview import OPT_IN
from windlass_cluster.version_skew import WAY_FORWARD, is_too_old

UPGRADE = "upgrade"
RESTART = "restart"
"""The kinds of step."""


class Release(NamedTuple):
    """A version of Windlass and its commit, which is '' if it is unknown."""

    version: str
    commit: str

    @classmethod
    def of_wheel(cls, wheel: Wheel) -> Self:
        """Return what a wheel contains. Raises RolloutError if that is not this project."""
        if wheel.name == version.FORMER_DISTRIBUTION:
            raise RolloutError(
                f"{wheel.path.name} is a release before 0.7.0, or PyPI's unrelated project; "
                'for an earlier release, follow "Go back" in the manual'
            )
        if wheel.name == OWN_DISTRIBUTION and Version(wheel.version).local == Version(version.CORE_VERSION).local:
            raise RolloutError(
                f"{wheel.path.name} has only the core of Windlass, which cannot run nodes; give the root of the "
                "repository, or its git URL without `#subdirectory=core`"
            )
        with zipfile.ZipFile(wheel.path) as archive:
            if wheel.name != OWN_DISTRIBUTION or "windlass_cluster/__init__.py" not in archive.namelist():
                raise RolloutError(
                    f"{wheel.path.name} is not Windlass; for a plugin, use `windlass plugins install --cluster`"
                )
            with suppress(KeyError):
                return cls(wheel.version, archive.read(f"windlass/{version.COMMIT_FILE}").decode().strip())
        return cls(wheel.version, "")

    @classmethod
    def of_report(cls, report: Report) -> Self:
        """Return what a machine has."""
        return cls(report.version, report.facts.get(UPGRADE, {}).get("commit", ""))

    def __str__(self) -> str:
        return version.describe(self.version, self.commit)


def check_restart(machines: Sequence[Machine]) -> None:
    """Raise RolloutError with everything that prevents a restart. Pure."""
    problems = [f"{machine.name}: {problem}" for machine in machines for problem in _restart_problems(machine)]
    _reject("restart", machines, problems)


def check_upgrade(machines: Sequence[Machine], target: Release) -> list[Machine]:
    """Return the live machines that lack the release. Raises RolloutError with all that prevents an upgrade. Pure."""
    outdated = [machine for machine in machines if machine.is_live and Release.of_report(machine.report) != target]
    problems = [
        f"{machine.name}: {problem}"
        for machine in outdated
        for problem in (*_restart_problems(machine), *_upgrade_problems(machine, target))
    ]
    _reject("upgrade", machines, problems)
    if not outdated:
        raise RolloutError(
            f"every machine that responds already has Windlass {target}; give a higher version or another commit"
        )
    return outdated


def is_up_to_date(machines: Sequence[Machine], target: Release) -> bool:
    """Return whether some machines respond, and all of those have the release. Pure."""
    return {Release.of_report(machine.report) for machine in machines if machine.is_live} == {target}


def _restart_problems(machine: Machine) -> Iterator[str]:
    if not machine.is_live:
        return
    if is_too_old(machine.report.version):
        yield f"it has Windlass {machine.report.version}, which is more than one release behind. {WAY_FORWARD}"
    if not machine.report.accepts:
        yield f"it has opted out of rollouts; {OPT_IN}"
    stopped = machine.report.facts.get(RESTART, {}).get("stopped")
    if stopped:
        yield f"{', '.join(stopped)} is not running; see `windlass status` there"


def _upgrade_problems(machine: Machine, target: Release) -> Iterator[str]:
    report = machine.report
    for node in machine.unready_nodes:
        yield f"the node is not Ready; see `windlass why node/{node}`"
    if Version(target.version) < Version(report.version):
        yield f'it has Windlass {report.version}, which is newer; for {target.version}, follow "Go back" in the manual'
    problem = report.facts.get(UPGRADE, {}).get("problem")
    if problem:
        yield problem


def _reject(action: str, machines: Sequence[Machine], problems: Sequence[str]) -> None:
    if not any(machine.is_live and machine.report.is_control_plane for machine in machines):
        problems = [*problems, "no control plane responds; run `windlass status` on one"]
    if problems:
        lines = "".join(f"\n  {problem}" for problem in problems)
        raise RolloutError(f"cannot {action} the cluster, and nothing was changed:{lines}")
