"""The decorators. Every process imports this module with the plugin, so it does not import the client."""

import inspect
import re
from collections.abc import Callable, Sequence
from pkgutil import resolve_name
from typing import Any, Generic

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import ObjectT, ObjView
from windlass.errors import PluginError
from windlass.operators.handling import Handler, Handlers, ObjectGauge, Settings, Watch
from windlass.plugin.interfaces.controller import Controller, ControllerContext, ControllerRegistration

NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
METRIC_NAME = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")


class Operator(Generic[ObjectT]):
    """A controller for one resource. Return its `registration()` from the hook `register_controllers`.

    A handler is an `async` function that takes a `Handling`. It may be called more than once for a change, so it must
    be idempotent. `owns` lists the resources that handlers pass to `Handling.own`. The selector limits the objects
    that are handled, but an object that has the operator's finalizer always gets its delete handlers.

    - `timeout_seconds`: cancel a handler after this time, and retry it. By default it is only reported when it is slow.
    - `workers`: handle at most this many objects at a time. By default 8, not counting those with a slow handler.
    - `keep_former`: store the handled state in an annotation, for `Handling.former`.
    """

    def __init__(  # noqa: PLR0913 - each option by keyword
        self,
        name: str,
        resource: Resource[ObjectT],
        *,
        owns: Sequence[Resource[ObjView]] = (),
        label_selector: str = "",
        timeout_seconds: float | None = None,
        workers: int | None = None,
        keep_former: bool = False,
    ) -> None:
        if not NAME.fullmatch(name):
            raise ValueError(f"operator name {name!r}: use at most 63 lower-case letters, digits and hyphens")
        if timeout_seconds is not None and not timeout_seconds > 0:
            raise ValueError(f"operator {name}: timeout_seconds must be positive, or None for no timeout")
        if workers is not None and (not isinstance(workers, int) or workers < 1):
            raise ValueError(f"operator {name}: workers must be a whole number, at least 1")
        if keep_former and resource.qualified == "secrets":
            raise ValueError(f"operator {name}: keep_former would copy each Secret's data into an annotation")
        self.name = name
        self._resource: Resource[Any] = resource
        self._settings = Settings(tuple(owns), label_selector, timeout_seconds, workers, keep_former)
        self._handlers = Handlers()

    def on_create(self, handler: Handler[ObjectT]) -> Handler[ObjectT]:
        """Call a handler for each object that this operator has not handled before."""
        self._handlers.create.append(_checked(handler))
        return handler

    def on_update(self, handler: Handler[ObjectT]) -> Handler[ObjectT]:
        """Call a handler after a change of an object's labels, or of anything outside its metadata and status."""
        self._handlers.update.append(_checked(handler))
        return handler

    def on_delete(self, handler: Handler[ObjectT]) -> Handler[ObjectT]:
        """Call a handler before an object is removed. A finalizer keeps the object until the handler is done."""
        self._handlers.delete.append(_checked(handler))
        return handler

    def reconcile(self, handler: Handler[ObjectT]) -> Handler[ObjectT]:
        """Call a handler when the manager starts, and after any change of an object or of what it owns or watches."""
        self._handlers.reconcile.append(_checked(handler))
        return handler

    def timer(self, *, seconds: float) -> Callable[[Handler[ObjectT]], Handler[ObjectT]]:
        """Call a handler for each object at once, and then at an interval. It may also be a `reconcile` handler."""
        if seconds <= 0:
            raise ValueError(f"operator {self.name}: a timer's seconds must be positive")

        def add(handler: Handler[ObjectT]) -> Handler[ObjectT]:
            self._handlers.timers.append((seconds, _checked(handler)))
            return handler

        return add

    def watch[WatchedT: ObjView](
        self,
        resource: Resource[WatchedT],
        name_of: Callable[[WatchedT], str | None] | None = None,
        *,
        label_selector: str = "",
        relevant: Callable[[WatchedT], object] | None = None,
    ) -> None:
        """Call the `reconcile` handlers when an object of another resource is created, changed or deleted.

        `name_of` returns the name of the operator's object that it concerns, or None. By default it concerns all. If
        both have a namespace, it must be the same. With `relevant`, a change counts only if it changes that function's
        result. Both functions get cached objects, so they must not change them, and must not block.
        """
        self._handlers.watches.append(Watch(resource, name_of, label_selector, relevant))

    def gauge(self, name: str, description: str, value_of: Callable[[ObjectT], float | None]) -> None:
        """Export a Prometheus gauge from the leading manager, with the labels `namespace` and `name` of each object.

        At each scrape, `value_of` gets the cached objects, so it must not change them, and must not block. An object
        for which it returns None has no series.
        """
        if not METRIC_NAME.fullmatch(name) or name in (gauge.name for gauge in self._handlers.gauges):
            raise ValueError(f"operator {self.name}: gauge {name!r}: use a unique name of letters, digits and `_`")
        self._handlers.gauges.append(ObjectGauge(name, description, value_of))

    def registration(self) -> ControllerRegistration:
        """Return the item for `register_controllers`."""
        return ControllerRegistration(self.name, self._build)

    def _build(self, context: ControllerContext) -> Controller:
        from windlass.operators.runner import OperatorRunner  # noqa: PLC0415 - only the manager needs it

        return OperatorRunner(self.name, self._resource, self._handlers, context, self._settings)


def lazy_operator(name: str, target: str) -> ControllerRegistration:
    """Return the item for `register_controllers` of the `Operator` with this name at `module:attribute`.

    Unlike with `Operator.registration`, only the manager imports that module.
    """

    def build(context: ControllerContext) -> Controller:
        operator = resolve_name(target)
        if not isinstance(operator, Operator) or operator.name != name:
            raise PluginError(f"{target} must be an Operator with the name {name}")
        return operator.registration().build(context)

    return ControllerRegistration(name, build)


def _checked(handler: Handler[ObjectT]) -> Handler[ObjectT]:
    if not inspect.iscoroutinefunction(handler):
        raise TypeError(f"{handler!r} cannot be a handler: declare it with `async def`")
    return handler
