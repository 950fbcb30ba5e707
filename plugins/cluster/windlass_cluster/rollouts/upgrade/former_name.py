"""Upgrade a machine that runs 0.6.0, whose distribution is named `windlass`.

That machine's own code installs the release, and replaces only distributions of the same names. So the release includes
an empty `windlass`. It hides the installed one during the trial, and then has its files deleted. The new release
removes the empty one in turn.
"""

import shutil
from pathlib import Path

from windlass.files import write_atomically
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION
from windlass_cluster.resolving.environments import Environment
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.wheels import Wheel, write_placeholder
from windlass_cluster.rollouts.upgrade.installation import Installation


def add_replacement(resolution: Resolution, environment: Environment, directory: Path) -> None:
    """Add the empty `windlass` to a release, if the environment has Windlass under that name."""
    if OWN_DISTRIBUTION not in environment["distributions"]:
        wheel = write_placeholder(directory, FORMER_DISTRIBUTION, resolution.wheels[0].version)
        resolution.wheels.append(Wheel.read(wheel))


def remove_replacement(installation: Installation) -> None:
    """Delete the empty `windlass`, and record the command that it has inherited as Windlass's. Raises OSError."""
    for former in installation.site.glob(f"{FORMER_DISTRIBUTION}-*.dist-info"):
        inherited = (former / "RECORD").read_text().splitlines(keepends=True)
        files = [row for row in inherited if not row.startswith("../")]
        if files or installation.switch.exists():
            continue
        for record in installation.site.glob("windlass_orchestrator-*.dist-info/RECORD"):
            rows = dict.fromkeys([*record.read_text().splitlines(keepends=True), *inherited])
            write_atomically(record, "".join(rows), mode=0o644, sync=True)
        shutil.rmtree(former)
