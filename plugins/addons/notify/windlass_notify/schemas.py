"""The kind NotificationTarget, and the configuration section."""

from marshmallow import Schema, fields, validate

from windlass.kinds import ApiObject, Bool, Int, KindDefinition, ListOf, MapOf, Nested, ObjectSchema, Str, Strategy
from windlass_notify.names import TARGETS

MAX_NAME_LENGTH = 63


class Settings(Schema):
    """The section `windlass-notify`."""

    resolve_seconds = fields.Integer(
        strict=True,
        load_default=300,
        validate=validate.Range(min=0),
        metadata={"description": "How long a problem must be gone before it is reported as resolved."},
    )


class TargetSpec(ObjectSchema):
    """How a target is used."""

    heartbeat = Bool("Whether the URL gets a GET request every minute instead of messages.")
    namespaces = ListOf(
        "If set, the target gets only the ends of these namespaces' Jobs, in place of the cluster's targets.",
        Str("A namespace.", max_length=MAX_NAME_LENGTH),
    )
    test = Str("A new value requests a test message.", max_length=64)


class QueuedMessage(ObjectSchema):
    """A message that has not been sent yet."""

    id = Str("Identifies the message.", required=True)
    type = Str("Its colour or icon.", enum=("info", "success", "failure"), required=True)
    title = Str("Its subject.", required=True)
    lines = ListOf("Its text.", Str("A line."))
    count = Int("For a summary, the number of messages that it replaces.")


class TargetStatus(ObjectSchema):
    """What a target has been told, and what is still to be sent."""

    incidents = MapOf("The reason of each open incident, by KIND/NAMESPACE/NAME/TOPIC.", Str("A reason."))
    jobs = ListOf("The existing Jobs whose end is no news.", Str("The end of a uid."))
    follows_jobs = Bool("Whether `jobs` has the Jobs that ended before the target was added.")
    outbox = ListOf("The unsent messages, oldest first.", QueuedMessage)
    error = Str("Why the last attempt failed.")
    tested = Str("The last value of `spec.test` that was handled.")


class NotificationTarget(ApiObject):
    """Where messages are sent. The URL is the key `url` of the Secret kube-system/windlass-notify-NAME."""

    spec = Nested("How the target is used.", TargetSpec)
    status = Nested("What it has been told, and what is still to be sent.", TargetStatus)


class TargetStrategy(Strategy):
    """Keeps names short."""

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid. It is part of a Secret's name, and of every subject."""
        too_long = [f"must be no more than {MAX_NAME_LENGTH} characters"] if len(name) > MAX_NAME_LENGTH else []
        return too_long or super().check_name(name)


KIND = KindDefinition.of(TARGETS, NotificationTarget, strategy=TargetStrategy(), subresources=("status",))
