"""Start the cluster again if the command that has paused it fails or is killed.

An error, Ctrl-C and SIGKILL all take the same path: a shell that waits beside the command runs `windlass up`.
"""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, warn

SCRIPT = 'read -r _ || "$@" || "$@"'
"""A line on standard input makes the shell exit. If the input closes without one, it runs `up`.

It tries twice, because the first `up` fails if it adopts an API server that is shutting down.
"""
LOG = "watchdog.log"


@contextmanager
def up_on_failure(data_dir: DataDir) -> Iterator[None]:
    """Run `windlass up` unless the block succeeds. Enter it before `changing`, whose lock would keep `up` out."""
    command = ["/bin/sh", "-c", SCRIPT, "watchdog", *WINDLASS, "up", "--data-dir", str(data_dir.root)]
    log = data_dir.logs / LOG
    log.touch(0o600)
    with log.open("ab") as output:
        # In a session of its own, it outlives a closed terminal and a signal to the process group.
        shell = subprocess.Popen(  # noqa: S603 - our own command
            command, stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True
        )
    try:
        yield
    except BaseException:
        shell.communicate()
        if shell.returncode:
            warn(f"the cluster did not start again; see {log}, and run `windlass up`")
        else:
            progress("The cluster is running")
        raise
    shell.communicate(b"\n")
