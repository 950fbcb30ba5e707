"""Keeps the node's policy driver in sync with the NetworkPolicies that select its pods.

Changes that arrive close together are applied in one step. A new pod is isolated before its first container starts. A
failed step, or a `check` that finds external changes, is followed by a full `sync` with back-off.
"""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from windlass import Clock, NetworkDriverError, Obj
from windlass.aio import first, wait_event
from windlass.apimachinery.meta import is_terminal, labels_of, namespaced_name
from windlass.logs import get_logger
from windlass.objects import Selection, from_label_selector
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.policy import PolicyDriver, PolicyKey, PolicyState
from windlass_hostagent.damage import follow_damage
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.pod_fields import pod_ips
from windlass_hostagent.policies.dns import DnsRules
from windlass_hostagent.policies.plan import LocalPod, plan_policy, yield_to
from windlass_kinds.rules.isolation import ISOLATION_POLICY, is_default_policy
from windlass_kinds.rules.policy_peers import POLICY_LABEL, peer_keys, published_peer

if TYPE_CHECKING:
    from windlass.client import Informer

PEER_INDEX = "policy-peer"
POD_INDEX = "policy-pods"
COALESCE_SECONDS = 0.02
CHECK_SECONDS = 15.0
FAILING = "PoliciesNotEnforced"
HIDDEN = "NetworkPolicies are stored but not served, so new pods do not start: unblock windlass-kinds-networking"
RETRY_SECONDS = (0.1, 1.0, 2.0, 5.0, 10.0)
log = get_logger(__name__)


class PolicySources(NamedTuple):
    """The informers for all policies, all EndpointSlices and this node's pods. The caller runs them."""

    policies: Informer
    slices: Informer
    pods: Informer


def _readers(endpoint_slice: Mapping[str, Any]) -> list[str]:
    """Return the index key of a slice: its peer's key, and the uid of its policy unless it is shared."""
    return [f"{key}/{labels_of(endpoint_slice).get(POLICY_LABEL, '')}" for key in published_peer(endpoint_slice)]


def _readable(policy: Mapping[str, Any]) -> list[str]:
    """Return the index keys of the slices that a policy reads."""
    return [f"{key}/{uid}" for key in peer_keys(policy) for uid in ("", policy["metadata"]["uid"])]


def _pod_selection(policy: Mapping[str, Any]) -> list[Selection]:
    return [Selection(from_label_selector(policy["spec"].get("podSelector") or {}), (policy["metadata"]["namespace"],))]


class PolicyEnforcer:
    """Applies policies as they change, and to each new pod before it starts."""

    def __init__(
        self,
        driver: PolicyDriver,
        sources: PolicySources,
        clock: Clock,
        degraded: Degradations | None = None,
        dns: DnsRules | None = None,
    ) -> None:
        self._dns = dns
        self._is_report_due = False
        self._degraded = degraded or Degradations()
        self._driver = driver
        self._sources = sources
        self._clock = clock
        self._attached: dict[str, LocalPod] = {}
        """The pods that were attached here and have not terminated, by uid.

        The informer may not have them yet, or any more.
        """
        self._applied: dict[PolicyKey, PolicyState] | None = None
        """The driver's state. It is None during a change, and after a failure until the next `sync`."""
        self._has_begun = False
        self._has_tried_setup = False
        self.is_informed = asyncio.Event()
        """Set once `admit` can tell which policies select a pod."""
        self._dirty: set[PolicyKey] = set()
        self._wake = asyncio.Event()
        self._check_at = 0.0
        self._lock = asyncio.Lock()
        self._failures = 0
        sources.slices.add_index(PEER_INDEX, _readers)
        sources.policies.add_index(PEER_INDEX, _readable)
        sources.policies.add_selector_index(POD_INDEX, _pod_selection)
        sources.policies.on_event(lambda _, old, new: self._mark(namespaced_name(obj) for obj in (old, new) if obj))
        sources.slices.on_event(self._on_slice)
        sources.pods.on_event(self._on_pod)
        if dns is not None:
            dns.on_change(lambda: self._mark(map(namespaced_name, sources.policies.list())))

    def _mark(self, keys: Iterable[PolicyKey]) -> None:
        self._dirty.update(keys)
        if self._dirty:
            self._wake.set()

    def _on_slice(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        for key in {key for endpoint_slice in (old, new) if endpoint_slice for key in _readers(endpoint_slice)}:
            self._mark(map(namespaced_name, self._sources.policies.by_index(PEER_INDEX, key)))

    def _on_pod(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if old is None or new is None or _policy_inputs(old) != _policy_inputs(new):
            self._mark(key for pod in (old, new) if pod for key in self._policies_of(pod))

    def _policies_of(self, pod: Mapping[str, Any]) -> set[PolicyKey]:
        """Return the policies that select any known version of a pod.

        The cached and attached versions may have other labels.
        """
        namespace, name = namespaced_name(pod)
        attached = self._attached.get(pod["metadata"]["uid"])
        versions = (pod, self._sources.pods.get(namespace, name), attached.pod if attached else None)
        return {
            namespaced_name(policy)
            for version in filter(None, versions)
            for policy in self._sources.policies.selecting(POD_INDEX, namespace, version["metadata"].get("labels"))
        }

    async def admit(self, pod: Mapping[str, Any], addresses: Sequence[str]) -> None:
        """Add a pod that was just attached, and return once its policies are applied. Raises NetworkDriverError.

        It does not wait for `is_informed`, so that static pods start without an API server. Other pods must wait first.
        A pod that a policy selects does not start while the driver's `setup` fails or hangs.
        """
        if self._sources.policies.lacks_objects:
            raise NetworkDriverError(HIDDEN)
        policies = self._policies_of(pod)
        self._attached[pod["metadata"]["uid"]] = LocalPod(pod, tuple(addresses))
        if not self._has_begun and not (policies and self._has_tried_setup):
            return
        try:
            await self._apply(policies)
        except NetworkDriverError:
            self._wake.set()
            raise

    def release(self, pod: Mapping[str, Any]) -> None:
        """Remove a terminated pod, whose addresses may be reused."""
        if pod["metadata"]["uid"] in self._attached:
            self._mark(self._policies_of(pod))
            del self._attached[pod["metadata"]["uid"]]

    async def run(self) -> None:
        """Enforce policies until cancelled. The applied rules stay in effect afterwards."""
        await self._sources.policies.wait_settled()
        if self._sources.policies.lacks_objects:
            self._degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, f"{HIDDEN}."))
            self.is_informed.set()
            await self._sources.policies.wait_synced()
            self.is_informed.clear()
        await self._sources.slices.wait_settled()  # without them, a policy allows fewer peers
        await self._sources.pods.wait_synced()
        if self._dns is not None:
            await self._dns.wait_settled()
        await first(self._enforce(), follow_damage(self._driver, self._clock, self._on_damage))

    def _on_damage(self) -> None:
        self._check_at = self._clock.monotonic()
        self._wake.set()

    async def _enforce(self) -> None:
        while True:
            self._check_at = self._clock.monotonic() + CHECK_SECONDS
            try:
                await self._sync()
                await self._follow()
            except NetworkDriverError as error:
                delay = RETRY_SECONDS[min(self._failures, len(RETRY_SECONDS) - 1)]
                self._failures += 1
                log.warning("policies_not_applied", error=str(error), retry_seconds=delay)
                if self._failures > 1:  # the first failure is usually repaired by the next sync
                    message = f"NetworkPolicies are not enforced on this node until this is fixed: {error}."
                    self._degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, message))
                await self._clock.sleep(delay)

    async def _sync(self) -> None:
        """Set the driver up, and give it all policies. New pods wait for both."""
        async with self._lock:
            self._has_tried_setup = True
            self.is_informed.set()
            await self._driver.setup()
            self._dirty.clear()
            self._applied = None
            self._has_begun = True
            states = self._states(map(namespaced_name, self._sources.policies.list()), {})
            wanted = {key: state for key, state in states.items() if state is not None}
            await self._driver.sync(wanted)
            self._record(wanted)
            self._is_report_due = True
            self._failures = 0
            self._degraded.clear(FAILING)

    async def _follow(self) -> None:
        """Apply changes as they arrive.

        Check the driver periodically, when it suspects damage, and after a failed admission.
        """
        while True:
            left = self._check_at - self._clock.monotonic()
            if not self._dirty and left > 0:
                self._wake.clear()
                await wait_event(self._wake, self._clock, left)
            if self._dirty:
                await self._clock.sleep(COALESCE_SECONDS)
                keys = self._dirty
                self._dirty = set()
                await self._apply(keys)
            if self._applied is None or self._clock.monotonic() >= self._check_at:
                self._check_at = self._clock.monotonic() + CHECK_SECONDS
                await self._check()

    async def _check(self) -> None:
        async with self._lock:
            if self._applied is None:
                raise NetworkDriverError("NetworkPolicies could not be applied to a new pod")
            await self._driver.check()
            # Not at each change: that would read all policies, and the one that allows DNS often comes a moment later.
            if self._dns is not None and self._is_report_due:
                self._is_report_due = False
                self._dns.report(self._applied, self._sources.policies)

    async def _apply(self, keys: Iterable[PolicyKey]) -> None:
        async with self._lock:
            applied = self._applied
            if applied is None:
                raise NetworkDriverError("the NetworkPolicy rules of this node are being rebuilt")
            self._is_report_due = True
            states = self._states(keys, applied)
            changes = {key: state for key, state in states.items() if applied.get(key) != state}
            if not changes:
                return
            self._applied = None
            await self._driver.apply(changes)
            merged: dict[PolicyKey, PolicyState | None] = {**applied, **changes}
            self._record({key: state for key, state in merged.items() if state is not None})

    def _record(self, applied: dict[PolicyKey, PolicyState]) -> None:
        self._applied = applied
        if self._dns is not None:
            self._dns.confine(applied)

    def _state(self, key: PolicyKey) -> PolicyState | None:
        policy = self._sources.policies.get(*key)
        if policy is None:
            return None
        local = {uid: local for uid, local in self._attached.items() if local.pod["metadata"]["namespace"] == key[0]}
        for pod in self._sources.pods.list(key[0]):
            local[pod["metadata"]["uid"]] = LocalPod(pod, self._addresses(pod))
        state = plan_policy(policy, local.values(), partial(self._slices_of, policy))
        if state is None or self._dns is None:
            return state
        return self._dns.add_to(state, policy)

    def _slices_of(self, policy: Obj, peer_name: str) -> list[Obj]:
        """Return a peer's shared slices and the policy's copies. The controller replaces one kind with the other."""
        metadata = policy["metadata"]
        keys = (f"{metadata['namespace']}/{peer_name}/{uid}" for uid in ("", metadata["uid"]))
        return [found for key in keys for found in self._sources.slices.by_index(PEER_INDEX, key)]

    def _states(
        self, keys: Iterable[PolicyKey], applied: Mapping[PolicyKey, PolicyState]
    ) -> dict[PolicyKey, PolicyState | None]:
        """Return the states of some policies, and of their namespaces' default policies.

        A default yields only to states that are applied with it or before it, so a pod is never open in between.
        """
        states = {key: self._state(key) for key in keys}
        for namespace in {namespace for namespace, _ in states}:
            default = (namespace, ISOLATION_POLICY)
            policy = self._sources.policies.get(*default)
            if policy is None or not is_default_policy(policy):
                continue
            neighbours = set(map(namespaced_name, self._sources.policies.list(namespace))) - {default}
            others = [states.get(key, applied.get(key)) for key in neighbours]
            state = states[default] if default in states else self._state(default)
            states[default] = state and yield_to(state, filter(None, others))
        return states

    def _addresses(self, pod: Mapping[str, Any]) -> tuple[str, ...]:
        """Return a pod's own addresses. It has none on the host network, or after it has terminated.

        The addresses from `admit` take precedence, because the status may still show those of an earlier sandbox.
        """
        if pod["spec"].get("hostNetwork") or _policy_inputs(pod)[-1]:
            return ()
        attached = self._attached.get(pod["metadata"]["uid"])
        return attached.addresses if attached is not None else _policy_inputs(pod)[1]


def _policy_inputs(pod: Mapping[str, Any]) -> tuple[Any, tuple[str, ...], bool]:
    """Return the fields of a pod that policies depend on: its labels, its addresses, and whether it has terminated."""
    return pod["metadata"].get("labels"), tuple(pod_ips(pod)), is_terminal(pod)
