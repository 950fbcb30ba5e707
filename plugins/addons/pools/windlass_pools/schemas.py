"""The kind MachinePool."""

import re
from collections.abc import Callable, Iterator, Sequence

from windlass import Obj
from windlass.kinds import (
    AGE,
    AnyValue,
    ApiObject,
    Bool,
    Column,
    Condition,
    FieldError,
    Int,
    KindDefinition,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Strategy,
    Time,
    forbidden,
    immutable,
    invalid,
    required,
)
from windlass.objects import compare_quantities, find_condition, is_extended, validate_qualified_name
from windlass_pools.machines import Phase
from windlass_pools.names import POOL_LABEL, POOLS
from windlass_pools.provider import ProviderRegistration
from windlass_pools.reports import differences, kept_above_maximum

MAX_NAME_LENGTH = 40
MAX_MACHINES = 500
MAX_QUANTITY = "1Pi"
STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage", "pods")
RESERVED_LABELS = (POOL_LABEL, "kubernetes.io/hostname", "node-role.kubernetes.io/control-plane")
RESERVED_OPTIONS = ("--node-name", "--token", "--token-file", "--control-plane", "--foreground")
LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?", re.ASCII)


class ProviderSpec(ObjectSchema):
    """Who creates the machines."""

    name = Str("The provider, such as `command` or `ec2`.", required=True)
    settings = MapOf("The provider's own settings.", AnyValue("A setting."))
    secret_name = Str("A Secret in `kube-system`, whose contents the provider gets as its credentials.")
    list_delay_seconds = Int("How long a new machine may be missing from the provider's list.", default=60, minimum=0)


class PoolTaint(ObjectSchema):
    """A taint of each Node."""

    key = Str("Its key.", required=True)
    value = Str("Its value.")
    effect = Str("Its effect.", enum=("NoSchedule", "PreferNoSchedule", "NoExecute"), required=True)


class PoolSpec(ObjectSchema):
    """The machines of a pool, and how many there may be."""

    provider = Nested("Who creates the machines.", ProviderSpec, required=True)
    minimum = Int("How many machines run even if they are idle.", default=0, minimum=0)
    maximum = Int("The most machines that may exist at a time.", required=True, minimum=0, maximum=MAX_MACHINES)
    resources = MapOf(
        "What pods can request of one machine: `cpu`, `memory`, and devices.", Quantity(""), required=True
    )
    labels = MapOf("The labels of each Node.", Str(""))
    taints = ListOf("The taints of each Node.", PoolTaint)
    idle_seconds = Int("How long a machine must be unneeded before it is deleted.", default=600, minimum=0)
    join_timeout_seconds = Int(
        "How long a machine may take to become ready.", default=600, minimum=10, maximum=24 * 3600
    )
    join_options = ListOf("More arguments of `windlass join`, such as `--runtime=process`.", Str("An argument."))
    paused = Bool("Whether the pool neither creates machines nor begins to delete any.")


class MachineStatus(ObjectSchema):
    """A machine that exists or may exist."""

    name = Str("Its name, and that of its Node.", required=True)
    phase = Str("How far it has come.", enum=tuple(phase.value for phase in Phase), required=True)
    message = Str("What it waits for, or why it stays or goes.")
    created = Time("When it was added to this list.", required=True)
    idle_since = Time("Since when nothing has needed it.")
    settle_seconds = Int("From this age on, it does not exist if the provider does not list it.")
    shape = Str("A hash of the spec with which it was created.")
    has_token = Bool("Whether its join token may still exist.")
    is_create_over = Bool("Whether the provider's `create` is known to have ended.")
    was_cordoned = Bool("Whether its Node was cordoned before the pool began to drain it.")
    pinned_by = ListOf("The pods that have come to it during a drain.", Str("A UID."))


class Misfit(ObjectSchema):
    """Work that fits the spec, but did not fit on an empty machine. For an hour, it gets no other."""

    work = Str("The UID of the pod or the Job.", required=True)
    machine = Str("The machine's name.", required=True)
    difference = Str("In what the machine fell short of the spec.")
    shape = Str("A hash of that spec.", required=True)
    time = Time("When this was found.", required=True)


class PoolStatus(ObjectSchema):
    """The machines of a pool."""

    observed_generation = Int("The generation of the spec that the controller has read.")
    cluster = Str("The identifier of the cluster, with which the provider marks the machines.")
    machines = ListOf("The machines. Each counts against the maximum.", MachineStatus)
    error = Str("What is wrong with the provider now.")
    failure = Str("Why the last machine has failed to start.")
    failures = Int("How many attempts in a row have failed.")
    failure_time = Time("When the last one failed.")
    is_failure_past = Bool("Whether the pause after that failure is over, and no machine is wanted now.")
    misfits = ListOf("The work for which a real machine was less than the spec promises.", Misfit)
    conditions = ListOf("`DeletionBlocked` says what a deleted pool waits for.", Condition)
    secret_name = Str("The Secret that has the pool's finalizer.")
    is_empty = Bool("Whether the pool is deleted and its last machine is gone.")


class MachinePool(ApiObject):
    """Machines of one size, which are created for pods that wait and deleted when they are idle."""

    spec = Nested("The machines, and how many there may be.", PoolSpec, required=True)
    status = Nested("The machines that exist.", PoolStatus)


def _count(pool: Obj, *phases: Phase) -> int:
    return sum(machine["phase"] in phases for machine in (pool.get("status") or {}).get("machines") or ())


def state_of(pool: Obj) -> str:
    """Return the column STATUS."""
    status = pool.get("status") or {}
    blocked = find_condition(status.get("conditions"), "DeletionBlocked")
    if blocked:
        return f"Deleting: {blocked.get('message')}"
    if pool["spec"].get("paused"):
        return "Paused"
    failure = "" if status.get("isFailurePast") else status.get("failure")
    surplus = [f"Above its maximum: {line}" for line in kept_above_maximum(pool)]
    return str(next(filter(None, [status.get("error"), failure, *surplus, *differences(pool)]), "OK"))


class PoolStrategy(Strategy):
    """Rejects what a Node or `windlass join` would reject only after a machine was paid for."""

    has_generation = True
    columns = (
        Column("Provider", lambda pool, _: pool["spec"]["provider"]["name"]),
        Column("Min", lambda pool, _: pool["spec"]["minimum"], "integer"),
        Column("Max", lambda pool, _: pool["spec"]["maximum"], "integer"),
        Column("Starting", lambda pool, _: _count(pool, Phase.CREATING, Phase.STARTING), "integer"),
        Column("Running", lambda pool, _: _count(pool, Phase.RUNNING), "integer"),
        Column("Leaving", lambda pool, _: _count(pool, Phase.DRAINING, Phase.DELETING), "integer"),
        AGE,
        Column("Status", lambda pool, _: state_of(pool)),
    )

    def __init__(self, registrations: Callable[[], Sequence[ProviderRegistration]]) -> None:
        self._registrations = registrations

    def warnings(self, obj: Obj) -> list[str]:
        """Warn of an unknown provider. That is no error, because its plugin may be installed later."""
        name = obj["spec"]["provider"]["name"]
        installed = sorted(registration.name for registration in self._registrations())
        if name in installed:
            return []
        names = ", ".join(installed) or "none"
        return [f'spec.provider.name: no provider is named "{name}"; the installed ones are: {names}']

    def warnings_on_update(self, new: Obj, old: Obj) -> list[str]:  # noqa: ARG002
        """Return none. The provider's name cannot change, and the status has its error by now."""
        return []

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid. It begins each machine's host name."""
        if len(name) > MAX_NAME_LENGTH or "." in name:
            return [f"must be no more than {MAX_NAME_LENGTH} characters, without a dot"]
        return super().check_name(name)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in a pool."""
        spec = obj["spec"]
        return [*_limit_mistakes(spec), *_resource_mistakes(spec["resources"]), *_node_mistakes(spec)]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes after which the provider might not find a machine, such as another region.

        A running machine shows by its Node that it still exists. A pool that fails must be open to repair.
        """
        provider = new["spec"]["provider"]
        before = old["spec"]["provider"]
        errors = immutable("spec.provider.name", provider["name"], before["name"])
        status = old.get("status") or {}
        is_changed = any(provider.get(key) != before.get(key) for key in ("settings", "secretName"))
        is_busy = len(status.get("machines") or ()) > _count(old, Phase.RUNNING)
        if is_changed and is_busy and not (status.get("error") or status.get("failure")):
            advice = "set spec.paused, and try again when all machines run"
            errors.append(forbidden("spec.provider", f"cannot change while machines start or leave; {advice}"))
        return errors


def _limit_mistakes(spec: Obj) -> Iterator[FieldError]:
    if spec["minimum"] > spec["maximum"]:
        yield invalid("spec.minimum", spec["minimum"], "must not exceed the maximum")
    for index, option in enumerate(spec.get("joinOptions") or ()):
        if option.partition("=")[0] in RESERVED_OPTIONS:
            yield invalid(f"spec.joinOptions[{index}]", option, "cannot be used for a pool's machines")


def _resource_mistakes(resources: Obj) -> Iterator[FieldError]:
    for name in ("cpu", "memory"):
        if name not in resources:
            yield required(f"spec.resources[{name}]", "the pool must know what fits on a machine before it has one")
    for name, quantity in resources.items():
        is_device = is_extended(name) and not validate_qualified_name(name)
        if name not in STANDARD_RESOURCES and not name.startswith("hugepages-") and not is_device:
            hint = f"must be {', '.join(STANDARD_RESOURCES)} or an extended resource such as nvidia.com/gpu"
            yield invalid(f"spec.resources[{name}]", name, hint)
        if compare_quantities(quantity, "0") < 0 or compare_quantities(quantity, MAX_QUANTITY) > 0:
            yield invalid(f"spec.resources[{name}]", quantity, f"must be from 0 to {MAX_QUANTITY}")


def _node_mistakes(spec: Obj) -> Iterator[FieldError]:
    for key, value in (spec.get("labels") or {}).items():
        yield from _pair_mistakes(f"spec.labels[{key}]", key, value)
        if key in RESERVED_LABELS:
            yield invalid(f"spec.labels[{key}]", key, "is set by Windlass")
    seen = set()
    for index, taint in enumerate(spec.get("taints") or ()):
        path = f"spec.taints[{index}]"
        yield from _pair_mistakes(path, taint["key"], taint.get("value", ""))
        if (taint["key"], taint["effect"]) in seen:
            yield invalid(path, taint["key"], "another taint has this key and effect")
        seen.add((taint["key"], taint["effect"]))


def _pair_mistakes(path: str, key: str, value: str) -> Iterator[FieldError]:
    for problem in validate_qualified_name(key):
        yield invalid(path, key, problem)
    if not LABEL_VALUE.fullmatch(value):
        yield invalid(
            path, value, "must be up to 63 letters, digits, '-', '_' or '.', with a letter or digit at each end"
        )


def define_kind(registrations: Callable[[], Sequence[ProviderRegistration]]) -> KindDefinition:
    """Return the kind. `registrations` returns the installed providers."""
    return KindDefinition.of(POOLS, MachinePool, strategy=PoolStrategy(registrations), subresources=("status",))
