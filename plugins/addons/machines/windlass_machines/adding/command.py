"""`windlass machines`."""

import json
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click

from windlass import WindlassError
from windlass.commands import DataDir, Seconds, data_dir_option
from windlass_cluster.wheelhouse import running_release
from windlass_machines.adding import ssh
from windlass_machines.adding.checks import Needs, find_problems, needs_sudo, read_facts
from windlass_machines.adding.encrypting import NetworkCheck, encrypt_for
from windlass_machines.adding.installers import Installers
from windlass_machines.adding.invitation import invitation
from windlass_machines.adding.ssh import MachineError, Session
from windlass_machines.adding.steps import Adder, Candidate, show_progress
from windlass_machines.embedded.contents import scratch_directory
from windlass_machines.signals import sigterm_interrupts

CONCURRENT_WORKERS = 8
FILE = click.Path(path_type=Path, exists=True, dir_okay=False)
machines = click.Group("machines", help="Add machines to the cluster over SSH.")


def _check_server(_context: click.Context, _option: click.Parameter, text: str) -> str:
    try:
        parts = urlsplit(text if "://" in text else f"https://{text}")
        is_valid = parts.scheme == "https" and parts.hostname and parts.port
    except ValueError:
        is_valid = False
    if text and not is_valid:
        raise click.BadParameter("expected an address with a port, such as https://203.0.113.18:6443")
    return f"https://{parts.netloc}" if text else ""


@machines.command()
@click.argument("destinations", nargs=-1, required=True, metavar="[USER@]HOST[:PORT]...")
@click.option("--control-plane", is_flag=True, help="Add control planes, one at a time, instead of workers.")
@click.option(
    "--bundle",
    type=FILE,
    help="File from `windlass bundle` to install from.  [default: the one that installed this machine, or an index]",
)
@click.option(
    "--server",
    default="",
    callback=_check_server,
    help="URL at which the machines reach the API server.  [default: as `windlass token create` prints it]",
)
@click.option("--runtime", help="As for `windlass join`.")
@click.option("--node-name", help="As for `windlass join`, for a single machine.")
@click.option("--node-ip", help="As for `windlass join`, for a single machine.")
@click.option(
    "--config",
    metavar="PATH",
    help="Configuration file that the machines already have.  [default: for a control plane, the same path as here]",
)
@click.option("--no-service", is_flag=True, help="Do not install the systemd unit that starts Windlass at boot.")
@click.option("--timeout", type=Seconds(), default="5m", show_default=True, help="How long a Node may stay not Ready.")
@click.option("-i", "--identity", type=FILE, help="Private key for ssh.")
@click.option("-F", "--ssh-config", type=FILE, help="Configuration file for ssh.")
@click.option(
    "-o", "--ssh-option", "ssh_options", multiple=True, help="Option of ssh, such as ProxyJump=gate. Repeatable."
)
@data_dir_option
def add(destinations: Sequence[str], data_dir: DataDir, *, control_plane: bool, **options: Any) -> None:
    """Check each machine, install this release of Windlass on it, join it, and wait until its Node is Ready.

    Run this on a control plane. It logs in with your `ssh` and its configuration, as root or as a user whose sudo needs
    no password. It exits with 1 if a machine was not added, and can then be repeated.

    For a machine in another network, it first turns on the cluster's encryption, unless `windlass up --no-encrypt` has
    declared the network as trusted.
    """
    destinations = list(dict.fromkeys(destinations))
    if len(destinations) > 1 and (options["node_name"] or options["node_ip"]):
        raise click.UsageError("--node-name and --node-ip are for one machine; add the machines one at a time")
    ssh.check_installed()
    with sigterm_interrupts(), ExitStack() as stack:
        installers = Installers(options["bundle"], stack.enter_context(scratch_directory()))
        invited = stack.enter_context(invitation(data_dir, control_plane=control_plane))
        invited = replace(invited, server=options["server"] or invited.server)
        if control_plane and options["config"] is None:
            options["config"] = _own_config(data_dir)
        needs = Needs(running_release(), invited.server, options["config"] or "", service=not options["no_service"])
        network = NetworkCheck.of(data_dir, invited.server, options)
        candidates = []
        for destination in destinations:  # one at a time, because ssh may prompt
            show_progress(destination, "checking the machine")
            try:
                session = stack.enter_context(ssh.logged_in(destination, _ssh_options(options)))
                candidates.append(_check(session, needs, network, installers))
            except MachineError as error:
                show_progress(destination, f"error: {error}")
        candidates = encrypt_for(candidates, data_dir)
        adder = Adder(data_dir.kubeconfig("admin"), invited, _join_options(options), needs.service, options["timeout"])
        added = set(_add_all(adder, candidates, 1 if control_plane else CONCURRENT_WORKERS))
    failed = [destination for destination in destinations if destination not in added]
    if failed:
        raise WindlassError(f"not added: {', '.join(failed)}; fix the errors above, and run this command again")


def _check(session: Session, needs: Needs, network: NetworkCheck, installers: Installers) -> Candidate:
    """Return how to add a machine. Raises MachineError with everything that it lacks."""
    sudo = needs_sudo(session)
    facts = read_facts(session, needs, sudo=sudo)
    problems = list(find_problems(facts, needs))
    if problems:
        raise MachineError("\n  ".join(["the machine was not changed:", *problems]))
    exposure = network.exposure(session, facts.source, sudo=sudo) if facts.source else ""
    if facts.windlass:
        return Candidate(session, sudo, facts.windlass, exposure=exposure)
    platform = installers.choose(facts.platforms)
    installer = installers.provide(platform)
    return Candidate(session, sudo, installer=installer, python=facts.pythons[platform.python], exposure=exposure)


def _add_all(adder: Adder, candidates: Sequence[Candidate], concurrency: int) -> Iterator[str]:
    """Add the machines and print each result. Yield the destinations that have succeeded."""
    pool = ThreadPoolExecutor(concurrency)
    try:
        futures = {pool.submit(adder.add, candidate): candidate for candidate in candidates}
        for future in as_completed(futures):
            candidate = futures[future]
            try:
                click.echo(f"{candidate.session.destination}: {future.result()}")
            except MachineError as error:
                candidate.show(f"error: {error}")
            else:
                yield candidate.session.destination
    finally:
        # After Ctrl-C, closing the sessions ends the steps that are running.
        pool.shutdown(wait=False, cancel_futures=True)


def _own_config(data_dir: DataDir) -> str:
    """Return the path of this control plane's configuration file. One without it would apply other access rules."""
    return str(json.loads(data_dir.cluster_file.read_bytes()).get("config", ""))


def _ssh_options(options: dict[str, Any]) -> list[str]:
    words = [word for option in options["ssh_options"] for word in ("-o", option)]
    if options["identity"]:
        words += ["-i", str(options["identity"])]
    if options["ssh_config"]:
        words += ["-F", str(options["ssh_config"])]
    return words


def _join_options(options: dict[str, Any]) -> list[str]:
    names = ("runtime", "node_name", "node_ip", "config")
    return [f"--{name.replace('_', '-')}={options[name]}" for name in names if options[name]]
