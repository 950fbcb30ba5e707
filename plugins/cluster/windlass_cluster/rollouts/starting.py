"""Give a machine the cluster's plugins before it starts, so that it never serves or takes pods without them."""

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, warn
from windlass.cli.local.rollout_default import Default
from windlass.config.cluster_plugins import read_entries
from windlass.errors import WindlassError
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import KEY, OPTED_OUT, SECTION, RolloutDir
from windlass_cluster.rollouts.machine import hosts
from windlass_cluster.rollouts.machine.connection import OUTAGE_SECONDS, Connection, RequestError, known_servers
from windlass_cluster.rollouts.machine.journal import Journal, catch_up_name
from windlass_cluster.rollouts.machine.plugin_sets import PluginSets
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.model import PLUGINS, Rollout, RolloutError, State
from windlass_cluster.rollouts.plan import BUSY, CHANGED, UNWATCHED


@contextmanager
def caught_up(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, joins: str = "") -> Iterator[None]:
    """Catch up, and then start the processes in the block. `joins` is the server that the machine is joining.

    A machine that joins does not start without the plugins: this raises RolloutError. One that returns has pods to look
    after, so it starts with the plugins that it has, and its helper reports the problem.
    """
    first = "hostagent" if cluster.joined else "apiserver"
    directory = RolloutDir(data_dir)
    switched = None
    servers = [joins] if joins else _remote_servers(cluster, data_dir)
    must_catch_up = bool(joins) or directory.default is Default.NEW
    with closing(Connection(cluster, data_dir, servers)) as connection:
        host = hosts.build_host(cluster, data_dir, processes, connection)
        try:
            if first not in processes.running():
                switched = _switch(host, connection if servers else None, must_catch_up=must_catch_up)
        except (WindlassError, OSError) as error:
            if must_catch_up:
                raise RolloutError(
                    f"cannot install the cluster's plugins: {error}\nRun this command again once that is fixed. To run "
                    f"without them, set {KEY} = false under [plugins.config.{SECTION}] in this machine's configuration"
                ) from error
            warn(f"this machine starts without the cluster's current plugins: {error}")
    try:
        yield
    except WindlassError as error:
        if switched is not None and not must_catch_up:
            _undo(host, switched, f"the machine did not start with the cluster's plugins: {error}")
            warn("this machine has returned to its previous plugins; run `windlass up` again")
        raise


def _remote_servers(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return the API servers, except a control plane's own, which has yet to start."""
    servers = known_servers(cluster, data_dir)
    return servers if cluster.joined else servers[1:]


def _switch(host: Host, connection: Connection | None, *, must_catch_up: bool) -> Journal | None:
    """Switch to the cluster's plugins, and return the journal of that. None if nothing was changed."""
    directory = RolloutDir(host.data_dir)
    with hosts.locked(directory, waits=False):
        journal = Journal.load(directory)
        if journal.kind == PLUGINS and journal.state in UNWATCHED:  # the plugins may be why it went down
            journal = _undo(host, journal, journal.failure or "it was stopped or lost power during the rollout")
        rollout = _read(connection, must_catch_up=must_catch_up) if connection else None
        if rollout is None:
            if connection and must_catch_up:
                hosts.adopt_default(directory, Rollout())
            return None
        is_same_attempt = journal.rollout == catch_up_name(rollout)
        has_failed = is_same_attempt and journal.state is State.FAILED and journal.plan != Plan()
        if _is_unfinished(journal, rollout) or (has_failed and not must_catch_up):
            return None
        switched = install_plugins(host, rollout, journal)
        hosts.adopt_default(directory, rollout)  # until then, `windlass up` does not start the machine either
        return switched


def _is_unfinished(journal: Journal, rollout: Rollout) -> bool:
    """Return whether the helper still needs the journal and the prepared files."""
    if journal.kind != PLUGINS:
        return journal.state in (State.CHECKED, *BUSY, *CHANGED)
    return journal.state in BUSY or (journal.state in CHANGED and rollout.is_active and journal.rollout == rollout.id)


def _read(connection: Connection, *, must_catch_up: bool) -> Rollout | None:
    try:
        return wire.rollout_of(connection.stored_rollout(OUTAGE_SECONDS if must_catch_up else 0.0))
    except RequestError as error:
        if error.code in (403, 404) or not must_catch_up:  # the plugin for rollouts may be blocked
            return None
        raise


def install_plugins(host: Host, rollout: Rollout, earlier: Journal) -> Journal | None:
    """Switch a stopped machine to the cluster's plugins if it accepts them. Return the journal of a change."""
    directory = RolloutDir(host.data_dir)
    step = PluginSets()
    if not hosts.accepts_rollouts(host.cluster, directory, rollout):
        if rollout.installed:
            warn(f"this machine does not get the cluster's plugins: {OPTED_OUT}")
        return None
    if earlier.state is State.CHECKED:  # its prepared files are about to be replaced
        Journal().save(directory)
    plan = step.prepare(host, hosts.as_catch_up(rollout))
    if plan == Plan() or not host.processes.running().isdisjoint(plan.processes):  # only the helper restarts processes
        return None
    step.apply(host, plan)
    journal = Journal(catch_up_name(rollout), state=State.DONE, plan=plan)
    journal.save(directory)
    with suppress(OSError):
        step.finish(host, plan)
    hosts.delete_downloads(directory)
    names = [f"{entry['name']} {entry['version']}" for entry in read_entries(host.data_dir.cluster_plugins)]
    progress(f"This machine has the cluster's plugins: {', '.join(names) or 'none'}")
    return journal


def _undo(host: Host, journal: Journal, message: str) -> Journal:
    """Switch back. If one of the step's processes still runs, the helper is left to restart it."""
    PluginSets().undo(host, journal.plan)
    is_complete = host.processes.running().isdisjoint(journal.plan.processes)
    undone = replace(journal, state=State.FAILED if is_complete else State.RETURNING, message=message)
    undone.save(RolloutDir(host.data_dir))
    return undone
