"""Runs the commands that a diagnosis advises."""

import re
import shlex

from tests.support.command_line import run_windlass


def run_advised_commands(cluster, problem):
    """Run the commands in a fix that only read. `why` exits with 1 for the problem that it shows."""
    for command in re.findall(r"`windlass ((?:logs|describe|explain|get|why) [^`]*)`", problem["fix"]):
        result = run_windlass([*shlex.split(command), "--kubeconfig", cluster.environment["KUBECONFIG"]])
        assert result.exit_code == 0 or "cause:" in result.stdout, (command, result.output)
