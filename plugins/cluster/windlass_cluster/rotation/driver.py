"""Takes all machines through the steps. No step begins before every machine has loaded the previous one."""

import math
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cached_property

from windlass.auth.pki import CertificateAuthority
from windlass.auth.service_accounts.keys import KEY_FILE, key_id_of
from windlass.certificates import RELOAD_SECONDS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import certificate_seconds
from windlass.cli.local.output import progress, report
from windlass_cluster.cluster import Cluster
from windlass_cluster.rotation.machines import Agents, Machine, Outcomes
from windlass_cluster.rotation.orders import Order, Progress, RotationError, load_key, seal
from windlass_cluster.rotation.staging import Staging, Step

SETTLE_SECONDS = 2 * RELOAD_SECONDS + 0.5
"""A server reloads within one period, and closes the connections of a dropped CA within another."""
POLL_SECONDS = 2.0
PODS_SECONDS = 60.0
ZOOKEEPER_SECONDS = 300.0
RESULTS = {
    Step.TRUST: "trust the old CA and the new one",
    Step.REISSUE: "have new keys and certificates",
    Step.SERVE: "serve the API with the new CA",
    Step.RETIRE: "reject the old CA",
}
States = Mapping[Machine, Progress]


class Driver:
    """One run of the command. Its methods raise RotationError, after which another run continues."""

    def __init__(self, cluster: Cluster, data_dir: DataDir, machines: Sequence[Machine]) -> None:
        self._cluster = cluster
        self._staging = Staging(data_dir.pki)
        self._machines = machines

    def query_machines(self) -> Outcomes:
        """Return each machine's progress, or why it is unknown. Changes nothing."""
        return Agents(self._staging).send(self._machines, self._order)

    def states(self) -> States:
        """Return each machine's progress."""
        return require_all(self.query_machines())

    def advance(self, step: Step) -> States:
        """Bring every machine to a step, and wait until its processes use the result."""
        states = self.states()
        agents = Agents(self._staging)
        behind = [machine for machine, state in states.items() if state.step < step]
        # Control planes come first, so that the new key survives the loss of this one before a worker depends on it.
        for is_control_plane in (True, False):
            group = [machine for machine in behind if states[machine].is_control_plane == is_control_plane]
            orders = {machine: self._order(machine, step, states[machine]) for machine in group}
            require_all(agents.send(group, orders.__getitem__))
        if all(state.step <= step for state in states.values()):  # an interrupted run may not have waited
            time.sleep(SETTLE_SECONDS)
            states = self._wait_for_zookeeper()
        report(f"{step.name.lower()}: {len(states)} of {len(states)} nodes {RESULTS[step]}")
        return states

    def refresh_pods(self, states: States, running: Collection[str]) -> States:
        """Renew the pods' tokens, and wait for a while until no pod with one of these UIDs has stale files."""

        def is_stale(state: Progress) -> bool:
            return any(uid in running for uid in state.stale_pods)

        stale = [machine for machine, state in states.items() if is_stale(state)]
        if not stale:
            return states
        require_all(Agents(self._staging).send(stale, self._order, renew_tokens=True))
        return self._wait(is_stale, PODS_SECONDS, "the files of their pods")

    def complete(self) -> None:
        """End the rotation everywhere. This machine is last, because its keys are needed to continue."""
        agents = Agents(self._staging)
        local = dict(self._cluster.identities())
        orders = {machine: self._order(machine, Step.COMPLETE) for machine in self._machines}
        for is_local in (False, True):
            group = [machine for machine in orders if (machine.name in local) == is_local]
            require_all(agents.send(group, orders.__getitem__))

    def _wait_for_zookeeper(self) -> States:
        states = self._wait(lambda state: state.is_loading, ZOOKEEPER_SECONDS, "ZooKeeper to restart")
        waiting = [machine.name for machine, state in states.items() if state.is_loading]
        if waiting:
            raise RotationError(
                f"ZooKeeper has not restarted with the new certificates on {', '.join(waiting)}. It does so only while "
                "the ensemble can spare a member: `windlass remove` a dead one, and run this command again"
            )
        return states

    def _wait(self, is_pending: Callable[[Progress], bool], seconds: float, what: str) -> States:
        """Wait until no machine is pending, or none has finished for `seconds`."""
        fewest = math.inf
        deadline = math.inf
        while True:
            states = self.states()
            pending = [machine.name for machine, state in states.items() if is_pending(state)]
            if not pending:
                return states
            if len(pending) < fewest:
                fewest = len(pending)
                deadline = time.monotonic() + seconds
                progress(f"{', '.join(pending)}: waiting for {what}")
            elif time.monotonic() > deadline:
                return states
            time.sleep(POLL_SECONDS)

    def _order(self, machine: Machine, step: Step = Step.NONE, state: Progress | None = None) -> Order:
        staging = self._staging
        if not staging.exists:
            return Order(machine.name)
        token_key = staging.directory / KEY_FILE
        key_id = key_id_of(load_key(token_key).public_key()) if token_key.exists() else ""
        payload = self._payload(machine, step, state) if state is not None else ""
        return Order(machine.name, step, staging.authority.decode(), key_id, payload)

    def _payload(self, machine: Machine, step: Step, state: Progress) -> str:
        if step is Step.TRUST and state.is_control_plane:
            return self._sealed_keys
        if step is not Step.REISSUE or state.is_control_plane:
            return ""
        authority = CertificateAuthority(self._staging.directory, lifetime_seconds=certificate_seconds(self._cluster))
        try:
            key, _ = authority.read_request(state.request.encode())
        except ValueError as error:
            raise RotationError(f"node {machine.name} sent an invalid signing request: {error}") from error
        return authority.certify_node(machine.name, [machine.address], key).decode()

    @cached_property
    def _sealed_keys(self) -> str:
        return seal(self._staging.shared_files(), self._staging.previous)


def require_all(outcomes: Outcomes) -> States:
    """Return the progress of all machines, or raise RotationError with the reason for each that has failed."""
    failed = [
        f"node {machine.name}: {error}" for machine, error in outcomes.items() if isinstance(error, RotationError)
    ]
    if failed:
        raise RotationError(
            "\n  ".join(["the rotation cannot continue:", *failed])
            + "\nThe cluster keeps working. Fix this and run the command again, or pass --skip NODE for a dead machine."
        )
    return {machine: state for machine, state in outcomes.items() if isinstance(state, Progress)}
