"""events.k8s.io/v1: the same stored events as the core group's, under newer field names."""

from dataclasses import replace

from windlass.apimachinery.decoding.normal import normalized
from windlass.apimachinery.schema import Int, MicroTime, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.event import EventSource, EventStrategy
from windlass.apis.core.v1.event_validation import (
    validate_event,
    validate_event_update,
    validate_new_event,
    validate_series,
)
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import EVENTS_V1
from windlass.errors import FieldError

OPENAPI_PREFIX = "io.k8s.api.events.v1"
RENAMED = {
    "regarding": "involvedObject",
    "note": "message",
    "reportingController": "reportingComponent",
    "deprecatedCount": "count",
    "deprecatedFirstTimestamp": "firstTimestamp",
    "deprecatedLastTimestamp": "lastTimestamp",
    "deprecatedSource": "source",
}
_BACK = {core: new for new, core in RENAMED.items()}


class EventSeries(ObjectSchema):
    """The repetitions of a recurring event."""

    count = Int("Number of occurrences so far.", required=True)
    last_observed_time = MicroTime("Time of the latest occurrence.", required=True)


class Event(ApiObject):
    """A record of something that happened to an object. `kubectl describe` shows recent events."""

    action = Str("Action that was taken or that failed.")
    deprecated_count = Int("Deprecated. The `count` of a core/v1 Event.")
    deprecated_first_timestamp = Time("Deprecated. The `firstTimestamp` of a core/v1 Event.")
    deprecated_last_timestamp = Time("Deprecated. The `lastTimestamp` of a core/v1 Event.")
    deprecated_source = Nested("Deprecated. The `source` of a core/v1 Event.", EventSource)
    event_time = MicroTime("Time of the first occurrence.")
    # Old events of the core group have none; Kubernetes publishes it as required and shows null for them.
    event_time.published_required = True
    note = Str("Details in human-readable form.")
    reason = Str("Machine-readable cause in CamelCase, such as `FailedScheduling`.")
    regarding = Nested("Object that the event is about.", ObjectReference)
    related = Nested("A second object that is involved, if any.", ObjectReference)
    reporting_controller = Str("Name of the controller that reported the event.")
    reporting_instance = Str("Instance of the controller that reported the event.")
    series = Nested("Repetitions of the event. Unset if it occurred once.", EventSeries)
    type = Str("Severity of the event: Normal or Warning.")


def to_storage(event: Obj) -> Obj:
    """Return the core form of an event."""
    stored = {RENAMED.get(key, key): value for key, value in event.items()}
    stored["apiVersion"] = "v1"
    return dict(normalized("core.v1.Event", stored))


def from_storage(stored: Obj) -> Obj:
    """Return the events.k8s.io form of a stored event."""
    event = {_BACK.get(key, key): value for key, value in stored.items()}
    return {**normalized("events.v1.Event", event), "apiVersion": "events.k8s.io/v1"}


def _as_core(column: Column) -> Column:
    return replace(column, value=lambda obj, now: column.value(to_storage(obj), now))


def _renamed(error: FieldError) -> FieldError:
    head, dot, rest = error.field.partition(".")
    return FieldError(f"{_BACK.get(head, head)}{dot}{rest}", error.message, error.reason)


class EventsStrategy(Strategy):
    """Behaviour of events in events.k8s.io, which requires more fields in a new event."""

    ignores_propagation_policy = True
    allow_create_on_update = True
    columns = tuple(_as_core(column) for column in EventStrategy.columns)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require the reporter, the action and the time of a new event. An existing event may lack them."""
        stored = to_storage(obj)
        # Only an object that is being created has no version yet.
        is_new = not obj["metadata"].get("resourceVersion")
        new = [*validate_new_event(stored), *validate_series(stored)] if is_new else []
        return [_renamed(error) for error in (*validate_event(stored), *new)]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Allow changes only to the series and the note."""
        return [_renamed(error) for error in validate_event_update(to_storage(new), to_storage(old))]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by the object, the reason, the type and the controller."""
        regarding = obj.get("regarding") or {}
        names = ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")
        return {
            **{f"regarding.{name}": regarding.get(name, "") for name in names},
            "reason": obj.get("reason", ""),
            "reportingController": obj.get("reportingController", ""),
            "type": obj.get("type", ""),
        }


KINDS = (
    builtin_kind(
        EVENTS_V1,
        Event,
        EventsStrategy(),
        short_names=("ev",),
        storage_group="",
        to_storage=to_storage,
        from_storage=from_storage,
    ),
)
