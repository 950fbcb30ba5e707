"""Run the commands that load third-party code, which the helper itself never does."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryFile

from windlass.cli.local.processes.records import clean_environment
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass.libc import die_with_parent
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError

MAX_OUTPUT_CHARACTERS = 2000


def run_child(host: Host, title: str, command: Sequence[str], seconds: float, plugins: Path | None = None) -> None:
    """Run a command with the cluster's plugins, or those in the file `plugins`. Raises RolloutError with its output."""
    variables = host.cluster.environment_in(host.data_dir)
    if plugins is not None:
        variables[FILE_VARIABLE] = str(plugins)
    with TemporaryFile() as output:  # a process that a plugin leaves behind would keep a pipe open
        try:
            code = subprocess.run(  # noqa: S603 - our own command
                command,
                stdout=subprocess.DEVNULL,
                stderr=output,
                env=clean_environment(variables),
                timeout=seconds,
                check=False,
                preexec_fn=die_with_parent,  # or a restart would continue beside the next helper, which undoes it
            ).returncode
            failure = f"{title} failed" if code else ""
            reason = f"it exited with code {code} and no message; a plugin may have ended the process"
        except subprocess.TimeoutExpired:
            failure = f"{title} did not finish within {seconds:g} s"
            reason = ""
        if failure:
            output.seek(0)
            text = output.read().decode(errors="replace").strip()[-MAX_OUTPUT_CHARACTERS:] or reason
            raise RolloutError(f"{failure}: {text}" if text else failure)
