"""Report what `windlass plugins install` has changed, and check the machine's plugins afterwards."""

import json
import re
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from windlass.cli import installing
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, report, warn
from windlass.cli.machine_plugins import MachinePlugins
from windlass.config import load_config
from windlass.plugin.files import find_files
from windlass.plugin.loading.requirements import Package

CHECK = (*WINDLASS, "plugins", "check")


class Review:
    """Create it before the installation, so that it can tell what is new."""

    def __init__(self, machine: MachinePlugins) -> None:
        self._machine = machine
        self._before = machine.in_environment()
        self._written = {name: _written_at(package) for name, package in self._before.items()}
        by_default = find_files(load_config(None).plugins.directories)
        self._cluster_files = [file for file in machine.files if file not in by_default]
        self._file_problems = self._find_file_problems()

    def report_changes(self) -> bool:
        """Print what was installed, and why it may have no effect. Return whether anything was."""
        after = self._machine.in_environment()
        changed = [
            package for name, package in sorted(after.items()) if _written_at(package) != self._written.get(name)
        ]
        if self._machine.unread:
            warn(f"the cluster's plugins may not all be considered: {self._machine.unread}")
        if not changed:
            return False
        report(f"Installed {', '.join(map(self._describe, changed))}")
        if not any(package.plugins for package in changed):
            warn("no plugin was installed, only libraries: a plugin has an entry point in the group `windlass`")
        for package in changed:
            for plugin in package.plugins:
                if reason := self._machine.why_excluded(plugin):
                    warn(f"the cluster will not load {plugin}, because {reason}")
        return True

    def check(self) -> None:
        """Run `plugins check` in a new process, which imports the new versions. Exits if it fails."""
        # The cluster's configuration may name plugins that the user has yet to install, so a blank one is checked.
        with TemporaryDirectory() as blank:
            DataDir(Path(blank)).cluster_file.write_text(json.dumps({"config": ""}))
            installing.run(*CHECK, variables={"WINDLASS_DATA_DIR": blank})
        problems = [line for line in self._find_file_problems() if line not in self._file_problems]
        for problem in problems:
            progress(problem)
        if problems:
            sys.exit(1)

    def _describe(self, package: Package) -> str:
        earlier = self._before.get(package.name)
        if earlier is None or earlier.version == package.version:
            return package.title
        return f"{package.title} (in place of {earlier.version})"

    def _find_file_problems(self) -> list[str]:
        """Return the errors of the plugin files that only the cluster loads. Few of them declare their libraries."""
        if not self._cluster_files:
            return []
        done = subprocess.run(CHECK, capture_output=True, text=True, errors="replace", check=False)  # noqa: S603 - our own command
        titles = tuple(f"plugin {file.name} ({file.module})" for file in self._cluster_files)
        return [line for line in done.stderr.splitlines() if line.startswith(titles)]


def _written_at(package: Package) -> tuple[str, int]:
    """Return a value that changes with each installation of a distribution, also of the same version."""
    assert package.distribution is not None
    record = package.distribution.read_text("RECORD") or ""
    found = re.search(r"^[^/,]+\.dist-info/RECORD(?=,)", record, re.MULTILINE)
    if found:
        with suppress(OSError):
            return package.version, Path(str(package.distribution.locate_file(found[0]))).stat().st_ctime_ns
    return package.version, 0
