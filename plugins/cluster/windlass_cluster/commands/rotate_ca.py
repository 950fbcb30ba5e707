"""`windlass rotate-ca`: replace the CA and the keys of a running cluster."""

import sys
from collections.abc import Iterable, Sequence
from datetime import timedelta
from functools import partial
from pathlib import Path

import click

from windlass.auth.pki import CertificateAuthority, certificate_key_hash
from windlass.cli.connection import kubeconfig_variable
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.cli.questions import require_consent
from windlass.cli.sudo import home_directory
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass_cluster.commands.ensemble import load_control_plane
from windlass_cluster.commands.token import with_admin_client
from windlass_cluster.rotation import api_objects
from windlass_cluster.rotation.dependents import Dependents, Inventory, other_dependents, pods_with_stale_files
from windlass_cluster.rotation.driver import Driver, States
from windlass_cluster.rotation.machines import Machine, find_machines, list_machines, read_confirmed, save_confirmed
from windlass_cluster.rotation.orders import Progress, RotationError
from windlass_cluster.rotation.own_ca import read_own_ca
from windlass_cluster.rotation.preflight import check_voters, check_workers, read_api_hosts
from windlass_cluster.rotation.staging import Staging, Step, generate_keys
from windlass_kinds.rules.certificate_subject import subject_of

FILE = click.Path(exists=True, dir_okay=False, path_type=Path)
NOT_STARTED = "no rotation is under way on this machine; begin one with `windlass rotate-ca start`"
skip_option = click.option(
    "--skip", multiple=True, metavar="NODE", help="Continue without a dead worker, which must join again. Repeatable."
)
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")


@click.group("rotate-ca")
def rotate_ca() -> None:
    """Replace the CA, all certificates and the token key while the cluster runs.

    Run `start` on a control-plane machine, update what it lists, and run `finish` there. Both continue after an
    interruption.
    """


@rotate_ca.command()
@click.option("--ca-cert", type=FILE, help="Certificate of a CA of your own, instead of a generated one.")
@click.option("--ca-key", type=FILE, help="EC private key for --ca-cert.")
@click.option("--keep-token-key", is_flag=True, help="Keep ServiceAccount tokens valid. Do not use this after a leak.")
@skip_option
@yes_option
@data_dir_option
def start(
    data_dir: DataDir,
    ca_cert: Path | None,
    ca_key: Path | None,
    skip: Sequence[str],
    *,
    keep_token_key: bool,
    yes: bool,
) -> None:
    """Trust a new CA beside the old one, and give every node new keys. Everything old still works afterwards."""
    cluster = load_control_plane(data_dir)
    staging = Staging(data_dir.pki)
    if bool(ca_cert) != bool(ca_key):
        raise click.UsageError("--ca-cert and --ca-key go together")
    former_pki = staging.previous if staging.exists else data_dir.pki
    own = read_own_ca(ca_cert, ca_key, former_pki) if ca_cert and ca_key else {}
    if staging.exists and own and own["ca.crt"] != staging.authority:
        raise RotationError("a rotation to another CA is under way; finish it first, without --ca-cert")
    machines = with_admin_client(data_dir, partial(find_machines, cluster=cluster, skip=skip))
    check_voters(cluster, data_dir, machines)
    driver = Driver(cluster, data_dir, machines)
    states = driver.states()
    check_workers(states, with_admin_client(data_dir, partial(read_api_hosts, pki=data_dir.pki)))
    if not read_confirmed(staging).issuperset(machines):
        if not (own or staging.exists or CertificateAuthority(data_dir.pki).is_generated):
            click.echo("The current CA is your own. Without --ca-cert, a generated CA replaces it.")
        _confirm_machines(states, yes=yes)
    if not staging.exists:
        staging.create({**generate_keys(data_dir.pki, token_key=not keep_token_key), **own})
    save_confirmed(staging, machines)
    click.echo(f"The new CA has the hash {certificate_key_hash(staging.authority)}")
    driver.advance(Step.TRUST)
    states = driver.advance(Step.REISSUE)
    inventory, states = _refresh_pods(data_dir, driver, states)
    _report_dependents(data_dir, inventory, states, skip)
    click.echo("\nThe old keys still work. To drop them, run `windlass rotate-ca finish`.")


@rotate_ca.command()
@data_dir_option
def status(data_dir: DataDir) -> None:
    """Show each node's last step, and what still depends on the old CA. Exits with 1 while a rotation is unfinished."""
    cluster = load_control_plane(data_dir)
    staging = Staging(data_dir.pki)
    if not staging.exists:
        click.echo("no rotation is under way on this machine")
        return
    confirmed = read_confirmed(staging)
    machines = with_admin_client(data_dir, list_machines)
    outcomes = Driver(cluster, data_dir, [machine for machine in machines if machine in confirmed]).query_machines()
    click.echo(f"The new CA has the hash {certificate_key_hash(staging.authority)}")
    for machine in machines:
        match outcomes.get(machine, "not confirmed; run `windlass rotate-ca start` to include it"):
            case Progress(step=step):
                click.echo(f"node {machine.name}: last step: {step.name.lower()}")
            case problem:
                click.echo(f"node {machine.name}: {problem}")
    if Step.REISSUE <= staging.step < Step.RETIRE:
        states = {machine: state for machine, state in outcomes.items() if not isinstance(state, RotationError)}
        behind = [other.name for other in machines if other not in states or states[other].step < Step.REISSUE]
        _report_dependents(data_dir, with_admin_client(data_dir, Inventory.read), states, behind)
    click.echo(f"\nContinue with `windlass rotate-ca {'start' if staging.step < Step.REISSUE else 'finish'}`.")
    sys.exit(1)


@rotate_ca.command()
@click.option("--ignore-pods", is_flag=True, help="Continue although pods have files that need the old keys.")
@skip_option
@yes_option
@data_dir_option
def finish(data_dir: DataDir, skip: Sequence[str], *, ignore_pods: bool, yes: bool) -> None:
    """Drop the old CA and the old token key. Their certificates, tokens and open connections stop working."""
    cluster = load_control_plane(data_dir)
    staging = Staging(data_dir.pki)
    if not staging.exists:
        raise RotationError(NOT_STARTED)
    machines = with_admin_client(data_dir, partial(find_machines, cluster=cluster, skip=skip))
    check_voters(cluster, data_dir, machines)
    _require_started("is new, or has a new address", set(machines) - read_confirmed(staging))
    driver = Driver(cluster, data_dir, machines)
    states = driver.states()
    behind = [machine for machine, state in states.items() if state.step < Step.REISSUE]
    _require_started("has no new certificate yet", behind)
    # A machine at a later step shows that the user has already confirmed this in an interrupted run.
    if all(state.step is Step.REISSUE for state in states.values()):
        inventory, states = _refresh_pods(data_dir, driver, states)
        has_stale_pods = _report_dependents(data_dir, inventory, states, skip)
        if has_stale_pods and not ignore_pods:
            raise RotationError("pods have files that need the old keys; fix them as above, or pass --ignore-pods")
        _confirm("\nDrop the old keys?", "The redirected output lists what still depends on the old keys.", yes=yes)
    driver.advance(Step.SERVE)
    driver.advance(Step.RETIRE)
    with_admin_client(data_dir, partial(api_objects.clean_up, staging=staging, server=cluster.server))
    driver.complete()
    click.echo(
        "The old keys no longer work. Copy admin.kubeconfig again or run `windlass kubeconfig --merge`, and take a new "
        "backup.\nAfter a leak, also review role bindings, workloads and Secrets: an intruder's changes are not undone."
    )


@rotate_ca.command()
@click.argument("request", type=FILE)
@click.option("--days", default=30, show_default=True, type=click.IntRange(1, 365), help="Lifetime of the certificate.")
@data_dir_option
def sign(request: Path, days: int, data_dir: DataDir) -> None:
    """Print a user's certificate from the new CA for the signing request in REQUEST.

    The API signs no request between `start` and `finish`, because the old keys could approve it.
    """
    load_control_plane(data_dir)
    staging = Staging(data_dir.pki)
    if staging.step < Step.REISSUE:
        raise RotationError("this signs requests only between `windlass rotate-ca start` and `finish`")
    try:
        pem = request.read_bytes()
        user, groups = subject_of(pem)
        if ADMIN_GROUP in groups:
            raise RotationError(f"{request} requests the group system:masters; bind the user to cluster-admin instead")
        certificate = CertificateAuthority(staging.directory).certify_request(pem, ["client auth"], timedelta(days))
    except ValueError as error:
        raise RotationError(f"{request} is not a valid certificate signing request: {error}") from error
    click.echo(f"signed for the user {user}, in the groups {', '.join(groups) or '(none)'}", err=True)
    click.echo(certificate, nl=False)


def _confirm_machines(states: States, *, yes: bool) -> None:
    lines = ["These machines get new certificates, and the control planes get the new CA's key:"]
    width = max(len(machine.name) for machine in states)
    for machine, state in states.items():
        role = "control plane" if state.is_control_plane else "worker"
        lines.append(f"  {machine.name:<{width}}  {machine.endpoint:<22} {role}")
    lines.append("An intruder can add Nodes. If one is not yours, delete it and run this again.")
    details = "\n".join(lines)
    click.echo(details)
    _confirm("Are all of them yours?", details, yes=yes)


def _confirm(question: str, details: str, *, yes: bool) -> None:
    if not yes:
        require_consent(question, details=details, err=False)


def _require_started(problem: str, machines: Iterable[Machine]) -> None:
    lines = [f"node {machine.name} at {machine.endpoint} {problem}" for machine in sorted(machines)]
    if lines:
        raise RotationError("\n".join([*lines, "Run `windlass rotate-ca start` to include it, or pass --skip NODE."]))


def _refresh_pods(data_dir: DataDir, driver: Driver, states: States) -> tuple[Inventory, States]:
    node_keys = {machine.name: state.node_key for machine, state in states.items()}
    with_admin_client(data_dir, partial(api_objects.update_join_keys, node_keys=node_keys))
    inventory = with_admin_client(data_dir, Inventory.read)
    return inventory, driver.refresh_pods(states, {pod["metadata"]["uid"] for pod in inventory.pods})


def _report_dependents(data_dir: DataDir, inventory: Inventory, states: States, behind: Sequence[str]) -> bool:
    """Print what depends on the old keys. Return whether pods have files that are known to stop working."""
    stale = pods_with_stale_files(inventory, {uid for state in states.values() for uid in state.stale_pods})
    nodes = Dependents(
        "Nodes that may have only the old CA, with their pods",
        behind,
        "If one returns before `finish`, run `windlass rotate-ca start` again. Afterwards it must join again.",
    )
    kubeconfigs = dict.fromkeys([*kubeconfig_variable(), home_directory() / ".kube/config"])
    for what, names, fix in (nodes, stale, *other_dependents(inventory, Staging(data_dir.pki), kubeconfigs)):
        if names:
            click.echo("\n  ".join([f"\n{what}:", *names]) + f"\n  -> {fix}")
    click.echo("\nThe cluster cannot see copies of kubeconfigs, of ca.crt, or of tokens from `kubectl create token`.")
    return bool(stale.names)
