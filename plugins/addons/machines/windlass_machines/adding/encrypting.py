"""Turn the cluster's encryption on before a machine in another network is changed."""

import json
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import click

from windlass import ConfigError, WindlassError
from windlass.commands import DataDir
from windlass_cluster.clear_text import Protection, find_exposure, read_protection
from windlass_machines.adding.ssh import MachineError, Session
from windlass_machines.adding.steps import RUN, Candidate

WINDLASS = (sys.executable, "-P", "-m", "windlass.cli")
COMMAND_SECONDS = 300
TRY_WIREGUARD = (
    "PATH=$PATH:/usr/sbin:/sbin; command -v wireguard-go || unshare --net ip link add name trial type wireguard"
)
OTHER_CHOICE = "if you trust that network, run `windlass up --no-encrypt` here"


@dataclass(frozen=True, slots=True)
class NetworkCheck:
    """`node_ip` and `server` are those of the join command. `protection` is None if its nodes only simulate pods."""

    data_dir: DataDir
    server: str
    node_ip: str
    protection: Protection | None

    @classmethod
    def of(cls, data_dir: DataDir, server: str, options: dict[str, Any]) -> NetworkCheck:
        """Read the cluster's choice. Raises WindlassError."""
        protection = None if options["runtime"] == "hollow" else read_protection(data_dir)
        node_ip = "" if options["node_ip"] in (None, "auto") else options["node_ip"]
        return cls(data_dir, server, node_ip, protection)

    def exposure(self, session: Session, source: str, *, sudo: bool) -> str:
        """Return why the cluster must be encrypted for a machine that connects from the address `source`, or ''.

        Raises MachineError if the machine needs WireGuard and lacks it.
        """
        reason = ""
        if self.protection is Protection.UNDECIDED:
            via = "" if self.node_ip else self.server  # a NAT may be on that path
            try:
                reason = find_exposure(self.data_dir, partial(_run_ip, session), self.node_ip or source, via)
            except (ConfigError, ValueError) as error:
                raise MachineError(f"the machine was not changed: cannot check its network: {error}") from None
        if (reason or self.protection is Protection.ENCRYPTED) and not _has_wireguard(session, sudo=sudo):
            cause = reason or "the cluster is encrypted"
            choices = f", or {OTHER_CHOICE}" if reason else ""
            raise MachineError(
                f"the machine was not changed: it needs WireGuard, because {cause}, and its kernel has none; "
                f"install wireguard-go there{choices}"
            )
        return reason


def encrypt_for(candidates: Sequence[Candidate], data_dir: DataDir) -> list[Candidate]:
    """Turn encryption on if a machine needs it. Return the machines that can join."""
    exposed = [candidate for candidate in candidates if candidate.exposure]
    if not exposed:
        return list(candidates)
    exposed[0].show(f"turning on the cluster's encryption, because {exposed[0].exposure}")
    try:
        run_locally(data_dir, "up", "--encrypt")
    except WindlassError as error:
        for candidate in exposed:
            candidate.show(f"error: the machine was not changed: {error}\n  Correct that, or {OTHER_CHOICE}.")
        return [candidate for candidate in candidates if not candidate.exposure]
    click.echo("The network between the nodes is encrypted; it needs 8473/udp open on the control planes", err=True)
    return list(candidates)


def run_locally(data_dir: DataDir, *arguments: str) -> None:
    """Run a `windlass` command on this machine. Raises WindlassError."""
    command = [*WINDLASS, *arguments, f"--data-dir={data_dir.root}"]
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            command, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        raise WindlassError(f"`windlass {' '.join(arguments)}` did not finish; see `windlass status`") from None
    if done.returncode:
        raise WindlassError(done.stderr.strip().removeprefix("windlass: "))


def _run_ip(session: Session, *arguments: str) -> list[dict[str, Any]]:
    try:
        lines = session.run(RUN, ["ip", "-json", *arguments])
    except MachineError as error:
        raise ConfigError(str(error)) from None
    results = [line for line in lines if line.startswith("[{")]  # a login shell may print other lines
    return list(json.loads(results[-1])) if results else []


def _has_wireguard(session: Session, *, sudo: bool) -> bool:
    try:
        session.run(TRY_WIREGUARD, sudo=sudo)
    except MachineError:
        return False
    return True
