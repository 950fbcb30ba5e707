"""Run the `windlass` commands of the tests by forking a process that has imported them: imports are most of their cost.

A test starts `windlass` or `python -m windlass.cli` as usual, also from a script or in a namespace. With the variables of
`fork_server`, that interpreter loads `site/sitecustomize.py`, which passes the command to `server.py` and exits with its
status. The command runs the real `main()`, with the caller's streams, directory, variables, umask and namespaces.

A command that a fork cannot reproduce runs in its own interpreter: one on a terminal, a server, and one with another
user, other limits or another Python environment. WINDLASS_FORK_SERVER=0 does that for all of them.
"""

import os
import socket
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.support.repository import ROOT

SITE = Path(__file__).with_name("site")


@contextmanager
def fork_server(environment):
    """Run a server for commands with about this environment, and yield the variables that send them there."""
    if sys.platform != "linux" or os.environ.get("WINDLASS_FORK_SERVER") == "0":
        yield {}
        return
    with tempfile.TemporaryDirectory(prefix="windlass-forks-") as directory:
        path = f"{directory}/socket"
        search_path = os.pathsep.join(filter(None, [str(SITE), environment.get("PYTHONPATH")]))
        variables = {"TEST_FORK_SERVER": path, "PYTHONPATH": search_path}
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
            listener.bind(path)
            listener.listen(128)
            server = subprocess.Popen(
                [sys.executable, "-P", Path(__file__).with_name("server.py"), str(listener.fileno())],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,  # sys.stdout remembers whether it can seek
                pass_fds=[listener.fileno()],
                cwd=ROOT,
                env={**environment, **variables},
                start_new_session=True,  # after Ctrl-C, the fixtures still run `windlass down`
            )
        try:
            yield variables
        finally:
            server.kill()
            server.wait()
            server.stdin.close()
            server.stdout.close()
