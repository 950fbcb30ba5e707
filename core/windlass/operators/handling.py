"""What a handler receives, and the errors that it may raise."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Generic, cast

from windlass.apimachinery.meta import new_controller_ref
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjectT, ObjView, OwnedT
from windlass.errors import NotFoundError, WindlassError
from windlass.plugin.interfaces.controller import ControllerContext

if TYPE_CHECKING:
    from windlass.operators.owning import Applied


class TemporaryError(WindlassError):
    """Raised by a handler to be retried after `delay_seconds`."""

    def __init__(self, message: str, *, delay_seconds: float = 60.0) -> None:
        super().__init__(message)
        self.delay_seconds = delay_seconds


class PermanentError(WindlassError):
    """Raised by a handler to give up. It is reported as an Event, and the handler counts as done."""


@dataclass(slots=True)
class Handling(Generic[ObjectT]):
    """The argument of a handler. For a `Resource[Website]`, annotate it as `Handling[Website]`.

    - `obj`: a copy of the object.
    - `context`: the client, informers, event recorder, clock and the plugin's configuration.
    - `operator_name`: the operator's name, which is also its field manager.
    - `status`: a JSON merge patch for the object's status. It is written once all handlers are done, or when one
      raises `TemporaryError`.
    """

    obj: ObjectT
    context: ControllerContext
    operator_name: str
    status: Obj = field(default_factory=dict)
    _former: Callable[[], ObjectT | None] | None = field(default=None, repr=False)
    _applied: Applied | None = field(default=None, repr=False)

    @property
    def former(self) -> ObjectT | None:
        """The object as it was last handled without an error; None if it is new or that is unknown.

        It has the name, the labels, and everything outside the metadata and status. It needs `keep_former=True`.
        """
        if self._former is None:
            raise RuntimeError("`former` needs Operator(..., keep_former=True)")
        return self._former()

    async def own(
        self,
        resource: Resource[OwnedT],
        manifest: ObjView,
        *,
        adopt: bool = False,
        keep: bool = False,
        once: bool = False,
    ) -> OwnedT:
        """Apply an object server-side and return it.

        It is deleted with `obj`, whose name and namespace are its defaults. If an object of that name exists that the
        operator has not created for `obj`, it is left alone, and TemporaryError is raised. For a resource in `owns`, a
        call that would change nothing sends no request, except with `once`.

        - `adopt`: take such an object over, unless it belongs to another owner.
        - `keep`: let it outlast `obj`. A later object of that kind and name gets it. Its changes wake no handler.
        - `once`: only create it. An existing object keeps its content, such as a generated password.
        """
        from windlass.operators.owning import NotOwnedError, Ownership, apply_owned  # noqa: PLC0415 - it imports the client

        owner = self.obj["metadata"]
        ownership = Ownership(new_controller_ref(self.obj), self.operator_name, adopt=adopt, keep=keep)
        metadata = ownership.marked({"name": owner["name"], **manifest.get("metadata", {})})
        namespace = owner.get("namespace")
        if namespace and (not resource.namespaced or metadata.setdefault("namespace", namespace) != namespace):
            raise PermanentError(f"an object in {namespace} can own only objects in that namespace")
        wanted = {"apiVersion": resource.api_version, **manifest, "metadata": metadata}
        untyped = cast("Resource", resource)
        unchanged = self._applied.unchanged(untyped, wanted) if self._applied and not once else None
        if unchanged:
            return cast("OwnedT", unchanged)
        try:
            owned = await apply_owned(self.context.client, untyped, wanted, ownership, once=once)
        except NotOwnedError as error:
            raise TemporaryError(str(error)) from error
        except NotFoundError as error:
            if error.details.name:
                raise
            message = f"the API server does not serve {resource.qualified}; add the plugin or CRD that has them"
            raise NotFoundError(message, details=error.details) from error
        if self._applied and not once:
            self._applied.record(untyped, wanted, owned)
        return cast("OwnedT", owned)


Handler = Callable[[Handling[ObjectT]], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class Watch:
    """The arguments of `Operator.watch`."""

    resource: Resource[Any]
    name_of: Callable[[Any], str | None] | None
    label_selector: str
    relevant: Callable[[Any], object] | None


@dataclass(frozen=True, slots=True)
class ObjectGauge:
    """The arguments of `Operator.gauge`."""

    name: str
    description: str
    value_of: Callable[[Any], float | None]


@dataclass(slots=True)
class Handlers:
    """An operator's handlers, in the order of their declaration. Each timer has its interval in seconds."""

    create: list[Handler[Any]] = field(default_factory=list)
    update: list[Handler[Any]] = field(default_factory=list)
    delete: list[Handler[Any]] = field(default_factory=list)
    reconcile: list[Handler[Any]] = field(default_factory=list)
    timers: list[tuple[float, Handler[Any]]] = field(default_factory=list)
    watches: list[Watch] = field(default_factory=list)
    gauges: list[ObjectGauge] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Settings:
    """The options of an `Operator`."""

    owns: tuple[Resource[Any], ...] = ()
    label_selector: str = ""
    timeout_seconds: float | None = None
    workers: int | None = None
    keep_former: bool = False
