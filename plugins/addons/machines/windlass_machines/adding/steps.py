"""Make one checked machine a node: install, join, install the service, and wait until the Node is Ready."""

import asyncio
import re
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from windlass import WindlassError
from windlass.apis.resources import NODES
from windlass.client import Client, load_kubeconfig
from windlass.objects import is_ready
from windlass_cluster.invitations import Invitation
from windlass_machines.adding.ssh import MachineError, Session
from windlass_machines.embedded.installing import PREFIX

POLL_SECONDS = 1
JOINED = re.compile(r"(?P<node>\S+) has joined \S+(?: as a control plane)? and is .*, runtime (?P<runtime>\S+)")
# A lost connection must not stop a step, and the trap must run afterwards.
IN_PRIVATE_DIRECTORY = """
trap '' HUP PIPE;
PATH=$PATH:/usr/sbin:/sbin;
directory=$(mktemp -d {parent}/windlass-add-XXXXXXXX) || exit;
trap 'rm -rf "$directory"' EXIT;
"""
INSTALL = (
    IN_PRIVATE_DIRECTORY.format(parent="/var/tmp")  # noqa: S108 - a template of mktemp
    + """
cat >"$directory/windlass.bundle" || exit;
"$1" "$directory/windlass.bundle" install
"""
)
# `read` and `printf` are built into the shell, so the secrets appear in no command line.
JOIN = (
    IN_PRIVATE_DIRECTORY.format(parent="/run")
    + """
read -r token && read -r key || exit;
printf '%s\\n' "$token" >"$directory/token" || exit;
if [ -n "$key" ]; then
  printf '%s\\n' "$key" >"$directory/key" || exit;
  set -- "$@" --certificate-key-file "$directory/key";
fi;
cd / && "$@" --token-file "$directory/token"
"""
)
RUN = 'PATH=$PATH:/usr/sbin:/sbin; cd / && "$@"'


@dataclass(frozen=True, slots=True)
class Candidate:
    """A machine that has passed its check. One without Windlass has an `installer`, which its `python` runs.

    `exposure` is why the cluster must be encrypted before the machine joins, or ''.
    """

    session: Session
    sudo: bool
    windlass: str = str(PREFIX / "bin/windlass")
    installer: Path | None = None
    python: str = ""
    exposure: str = ""

    def show(self, text: str) -> None:
        """Print a line of progress."""
        show_progress(self.session.destination, text)

    def show_warning(self, line: str) -> None:
        """Print a line of the machine's output if it is a warning."""
        if line.startswith("warning: "):
            self.show(line)


def show_progress(destination: str, text: str) -> None:
    """Print a line about a machine on standard error."""
    click.echo(f"{destination}: {text}", err=True)


@dataclass(frozen=True, slots=True)
class Adder:
    """What is the same for all machines. `join_options` are the user's. The methods block, in any thread."""

    kubeconfig: Path
    invitation: Invitation
    join_options: Sequence[str]
    installs_service: bool
    timeout_seconds: float

    def add(self, machine: Candidate) -> str:
        """Add a machine, and return the line that reports it. Raises MachineError."""
        if machine.installer:
            self._install(machine, machine.installer)
        node, runtime = self._join(machine)
        if self.installs_service:
            self._install_service(machine)
        asyncio.run(self._wait_until_ready(machine, node))
        return f"{node} is Ready, runtime {runtime}"

    def _install(self, machine: Candidate, installer: Path) -> None:
        machine.show("installing Windlass")
        try:
            with installer.open("rb") as file:
                machine.session.run(INSTALL, [machine.python], sudo=machine.sudo, stdin=file)
        except MachineError as error:
            raise MachineError(f"cannot install Windlass: {error}") from None

    def _join(self, machine: Candidate) -> tuple[str, str]:
        """Return the name of the Node and its runtime."""
        machine.show(f"joining {self.invitation.server}")
        command = [machine.windlass, "join", self.invitation.server, *self.invitation.options, *self.join_options]
        with tempfile.TemporaryFile() as secrets:
            secrets.write(f"{self.invitation.token}\n{self.invitation.certificate_key}\n".encode())
            secrets.seek(0)
            try:
                lines = machine.session.run(
                    JOIN, command, sudo=machine.sudo, stdin=secrets, on_line=machine.show_warning
                )
            except MachineError as error:
                raise MachineError(f"`windlass join` failed: {error}") from None
        for found in filter(None, map(JOINED.fullmatch, lines)):
            return found["node"], found["runtime"]
        raise MachineError("`windlass join` did not report a node; run `windlass status` there")

    def _install_service(self, machine: Candidate) -> None:
        machine.show("installing the service")
        command = [machine.windlass, "builtin:service", "install"]  # a plugin may have a command `service`
        try:
            machine.session.run(RUN, command, sudo=machine.sudo, on_line=machine.show_warning)
        except MachineError as error:
            raise MachineError(f"it has joined, but will not start at boot: {error}") from None

    async def _wait_until_ready(self, machine: Candidate, node: str) -> None:
        deadline = time.monotonic() + self.timeout_seconds
        async with Client(load_kubeconfig(self.kubeconfig)) as client:
            state = await _read_state(client, node)
            if state:
                machine.show(f"waiting for the Node {node}")
            while state:
                if time.monotonic() > deadline:
                    raise MachineError(f"it has joined, but {state}; see `windlass why node/{node}`")
                await asyncio.sleep(POLL_SECONDS)
                state = await _read_state(client, node)


async def _read_state(client: Client, node: str) -> str:
    """Return why a Node does not count as Ready, or ''."""
    try:
        found = await client.get(NODES, node)
    except WindlassError as error:  # a new control plane interrupts the API briefly
        return f"the Node {node} cannot be read: {error}"
    return "" if is_ready(found) else f"the Node {node} is not Ready"
