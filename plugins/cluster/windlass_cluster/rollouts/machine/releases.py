"""What one machine does in `windlass restart --cluster` and in `windlass upgrade`."""

import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from packaging.utils import parse_wheel_filename

from windlass.config.interpreter import OWN_PYTHON
from windlass.plugin.loading.requirements import direct_needs, read_packages
from windlass.version import __version__, commit
from windlass_cluster.lifecycle.sequence import process_names
from windlass_cluster.resolving.environments import Build, Environment, describe_environment, find_mismatch
from windlass_cluster.rollouts.machine.children import run_child
from windlass_cluster.rollouts.machine.libraries import check_change, current_path
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.machine.wheels import unpack_wheel
from windlass_cluster.rollouts.model import Rollout, RolloutError
from windlass_cluster.rollouts.upgrade.checks import Release
from windlass_cluster.rollouts.upgrade.installation import Installation, find_problem

CHECK_SECONDS = 300
INSPECTION = "windlass_cluster.rollouts.machine.inspection"
"""Each release runs this module of the next one, so its name and its arguments must stay."""


class RestartStep:
    """Restarts all of a machine's processes, the supervisor first."""

    def describe(self, host: Host) -> Mapping[str, Any]:
        """Report the processes that should run but do not."""
        running = host.processes.running()
        return {"stopped": [name for name in process_names(host.cluster, host.data_dir) if name not in running]}

    def prepare(self, host: Host, _rollout: Rollout) -> Plan:
        """Check the configuration file and the plugins, which may have changed since the processes started."""
        check_plugins(host, "`plugins check`")
        return Plan(tuple(process_names(host.cluster, host.data_dir)))

    def apply(self, host: Host, _plan: Plan) -> None:
        """Replace the supervisor, which `windlass restart` keeps."""
        host.processes.replace_supervisor()

    def confirm(self, _host: Host, _plan: Plan) -> None:
        """Do nothing: no file has changed."""

    def undo(self, _host: Host, _plan: Plan) -> None:
        """Do nothing: no file has changed."""

    def finish(self, _host: Host, _plan: Plan) -> None:
        """Do nothing: no file has changed."""


class UpgradeStep:
    """Switches a machine to another release. The parameters are its `version`, its `commit` and its `builds`.

    A machine that has the release already gets an empty plan, and changes nothing.
    """

    def __init__(self) -> None:
        self._installation = Installation.current()
        self._trial = ExitStack()

    def describe(self, host: Host) -> Mapping[str, Any]:
        """Report the commit, and why the installation cannot be upgraded."""
        return {"commit": commit(), "problem": find_problem(self._installation, host.data_dir.run)}

    def prepare(self, host: Host, rollout: Rollout) -> Plan:
        """Unpack the release, and check that it loads this machine's plugins and configuration."""
        self._installation.settle()  # a full disk may have kept the last upgrade from it
        parameters = rollout.change.parameters
        target = Release(parameters["version"], parameters["commit"])
        if target == Release(__version__, commit()):
            return Plan()
        problem = find_problem(self._installation, host.data_dir.run)
        if problem:
            raise RolloutError(problem)
        hashes = {file["sha256"] for file in choose_build(parameters["builds"], describe_environment())["files"]}
        with self._installation.staging(rollout.id) as directory:
            for file in rollout.change.files:
                if file.sha256 in hashes:
                    unpack_wheel(host.fetch(file), directory)
            check_dependents(self._installation.site, directory)
            check_change(host, [str(directory), *current_path(host)])
            check_plugins(host, f"`plugins check` of Windlass {target}", directory)
        return Plan(tuple(process_names(host.cluster, host.data_dir)), {"release": rollout.id})

    def apply(self, host: Host, plan: Plan) -> None:
        """Switch to the release for as long as this process lives."""
        if plan.notes:
            self._trial.enter_context(self._installation.trial(plan.notes["release"]))
            host.processes.replace_supervisor()

    def confirm(self, _host: Host, plan: Plan) -> None:
        """Keep the release, also after a reboot."""
        if plan.notes:
            self._installation.confirm(plan.notes["release"])

    def undo(self, host: Host, plan: Plan) -> None:
        """Switch back."""
        if plan.notes:
            self._installation.revert()
            self._trial.close()
            host.processes.replace_supervisor()

    def finish(self, host: Host, plan: Plan) -> None:
        """Move the release into `site-packages` unless it was undone, and delete those that are unused."""
        if self._installation.read_switch().state == "trial":  # the machine was cut off while the others confirmed
            self.confirm(host, plan)
        self._trial.close()
        self._installation.settle()
        self._installation.collect()


def choose_build(builds: Sequence[Build], environment: Environment) -> Build:
    """Return the build that suits an environment and replaces the least in it. Raises RolloutError. Pure."""
    mismatch = ""
    for build in sorted(builds, key=lambda build: len(build["files"])):
        replaced = {parse_wheel_filename(file["filename"])[0] for file in build["files"]}
        kept = {name: version for name, version in environment["distributions"].items() if name not in replaced}
        mismatch = find_mismatch(build, {**environment, "distributions": kept})
        if not mismatch:
            return build
    raise RolloutError(f"the release was not resolved for this machine: {mismatch}; run `windlass upgrade` again")


def check_dependents(site: Path, release: Path) -> None:
    """Raise RolloutError if a distribution that stays in `site` rejects the version of one in `release`."""
    new = read_packages([str(release)])
    for package in read_packages([str(site)]).values():
        if package.name in new:
            continue
        for need in direct_needs(package, package):
            if need.name in new and not need.is_met(new):
                raise RolloutError(
                    f"{need}, but the upgrade installs {new[need.name].version}; "
                    f"upgrade or uninstall {package.name} first"
                )


def check_plugins(host: Host, title: str, *directories: Path, plugins: Path | None = None) -> None:
    """Run `plugins check` on the machine's plugins and configuration, with `directories` first on the module path.

    The file `plugins` replaces the machine's list of the cluster's plugins. Raises RolloutError.
    """
    search_path = os.pathsep.join(filter(None, (*map(str, directories), os.environ.get("PYTHONPATH"))))
    command = ["env", f"PYTHONPATH={search_path}", OWN_PYTHON, "-P", "-m", INSPECTION]
    run_child(host, title, [*command, os.devnull, host.cluster.config], CHECK_SECONDS, plugins)
