"""Events of the core group; events.k8s.io serves the same stored objects."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from windlass.apimachinery.names import validate_path_segment
from windlass.apimachinery.schema import Int, MicroTime, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import since
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.event_validation import validate_event
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject, ObjectMeta
from windlass.apis.resources import EVENTS
from windlass.errors import FieldError


class EventSeries(ObjectSchema):
    """The repetitions of a recurring event."""

    count = Int("Number of occurrences so far.")
    last_observed_time = MicroTime("Time of the latest occurrence.")


class EventSource(ObjectSchema):
    """The component that reported an event."""

    component = Str("Name of the component.")
    host = Str("Node on which the component runs.")


class Event(ApiObject):
    """A record of something that happened to an object. `kubectl describe` shows recent events."""

    action = Str("Action that was taken or that failed.")
    count = Int("Number of occurrences.")
    event_time = MicroTime("Time of the first occurrence.")
    first_timestamp = Time("Time of the first occurrence, in whole seconds.")
    involved_object = Nested("Object that the event is about.", ObjectReference, required=True)
    last_timestamp = Time("Time of the latest occurrence, in whole seconds.")
    message = Str("Details in human-readable form.")
    metadata = Nested("Name, namespace, labels and other metadata.", ObjectMeta, required=True, default={})
    reason = Str("Machine-readable cause in CamelCase, such as `FailedScheduling`.")
    related = Nested("A second object that is involved, if any.", ObjectReference)
    reporting_component = Str("Name of the controller that reported the event.", default="")
    reporting_instance = Str("Instance of the controller that reported the event.", default="")
    series = Nested("Repetitions of the event. Unset if it occurred once.", EventSeries)
    source = Nested("Component that reported the event.", EventSource)
    type = Str("Severity of the event: Normal or Warning.")


def last_seen(event: Mapping[str, Any]) -> str | None:
    """Return an event's latest timestamp."""
    series = (event.get("series") or {}).get("lastObservedTime")
    return series or event.get("lastTimestamp") or first_seen(event)


def first_seen(event: Mapping[str, Any]) -> str | None:
    """Return an event's earliest timestamp."""
    return event.get("firstTimestamp") or event.get("eventTime")


def _object(event: Mapping[str, Any], _now: datetime) -> str:
    involved = event.get("involvedObject") or {}
    kind = str(involved.get("kind", "")).lower()
    return f"{kind}/{involved['name']}" if involved.get("name") else kind


def _source(event: Mapping[str, Any], _now: datetime) -> str:
    source = event.get("source") or {}
    component = source.get("component") or event.get("reportingComponent") or ""
    instance = source.get("host") or event.get("reportingInstance")
    return f"{component}, {instance}" if instance else component


def _count(event: Mapping[str, Any], _now: datetime) -> int:
    return int((event.get("series") or {}).get("count") or event.get("count") or 1)


class EventStrategy(Strategy):
    """Behaviour of events."""

    ignores_propagation_policy = True
    columns = (
        Column(
            "Last Seen", lambda obj, now: since(last_seen(obj), now), description="Time since the latest occurrence."
        ),
        Column("Type", lambda obj, _now: obj.get("type", ""), description="Normal or Warning."),
        Column("Reason", lambda obj, _now: obj.get("reason", ""), description="Machine-readable cause."),
        Column("Object", _object, description="Object that the event is about."),
        Column(
            "Subobject",
            lambda obj, _now: (obj.get("involvedObject") or {}).get("fieldPath", ""),
            priority=1,
            description="Part of the object.",
        ),
        Column("Source", _source, priority=1, description="Component that reported the event."),
        Column("Message", lambda obj, _now: (obj.get("message") or "").strip(), description="What happened."),
        Column(
            "First Seen",
            lambda obj, now: since(first_seen(obj), now),
            priority=1,
            description="Time since the first occurrence.",
        ),
        Column("Count", _count, priority=1, description="How often."),
        Column(
            "Name",
            lambda obj, _now: obj["metadata"].get("name", ""),
            format="name",
            priority=1,
            description="Name of the event.",
        ),
    )
    allow_create_on_update = True

    def check_name(self, name: str) -> list[str]:
        """Allow any path segment: an event is named after its object, which may be a role such as `system:node`."""
        return validate_path_segment(name) or ([] if name.isprintable() else ["may not contain unprintable characters"])

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the involved object and, for a new-style event, its reporter."""
        return validate_event(obj)

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by the object, the reason, the type and the source."""
        involved = obj.get("involvedObject") or {}
        source = obj.get("source") or {}
        names = ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")
        return {
            **{f"involvedObject.{name}": involved.get(name, "") for name in names},
            "reason": obj.get("reason", ""),
            "reportingComponent": obj.get("reportingComponent", ""),
            "source": source.get("component") or obj.get("reportingComponent", ""),
            "type": obj.get("type", ""),
        }


KINDS = (builtin_kind(EVENTS, Event, EventStrategy(), short_names=("ev",)),)
