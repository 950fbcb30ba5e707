"""The kind MachinePool."""

from collections.abc import Iterator

from windlass import Obj
from windlass.kinds import (
    AGE,
    AnyValue,
    ApiObject,
    Column,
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
    invalid,
)
from windlass_pools.names import POOLS

MAX_NAME_LENGTH = 40
MAX_MACHINES = 500


class ProviderSpec(ObjectSchema):
    """Who creates the machines."""

    name = Str("The provider, such as `command` or `ec2`.", required=True)
    settings = MapOf("The provider's own settings.", AnyValue("A setting."))
    secret_name = Str("A Secret in `kube-system`, whose contents the provider gets as its credentials.")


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
    join_timeout_seconds = Int("How long a machine may take to become ready.", default=600, minimum=10)
    join_options = ListOf("More arguments of `windlass join`, such as `--runtime=process`.", Str("An argument."))


class PoolStatus(ObjectSchema):
    """The machines of a pool."""

    error = Str("The last failure.")


class MachinePool(ApiObject):
    """Machines of one size, which are created for pods that wait and deleted when they are idle."""

    spec = Nested("The machines, and how many there may be.", PoolSpec, required=True)
    status = Nested("The machines that exist.", PoolStatus)


class PoolStrategy(Strategy):
    """Checks the limits."""

    has_generation = True
    columns = (Column("Maximum", lambda pool, _: pool["spec"]["maximum"], "integer"), AGE)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in a pool."""
        return list(_mistakes(obj["spec"]))


def _mistakes(spec: Obj) -> Iterator[FieldError]:
    if spec["minimum"] > spec["maximum"]:
        yield invalid("spec.minimum", spec["minimum"], "must not exceed the maximum")


KIND = KindDefinition.of(POOLS, MachinePool, strategy=PoolStrategy(), subresources=("status",))
