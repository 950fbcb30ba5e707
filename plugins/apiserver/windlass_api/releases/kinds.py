"""The kinds Release and ReleaseContent. The server writes them to the store itself. Clients cannot."""

from enum import StrEnum

from windlass.apimachinery.field_errors import forbidden
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.schema import Bool, Bytes, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import RELEASES
from windlass.errors import FieldError

CONTENTS = Resource("windlass.dev", "v1", "releasecontents")
OPENAPI_PREFIX = "dev.windlass.v1"


class Phase(StrEnum):
    """The state of a release."""

    RUNNING = "Running"
    UNDOING = "Undoing"
    WAITING = "Waiting"
    APPLIED = "Applied"
    READY = "Ready"
    FAILED = "Failed"
    UNDONE = "Undone"


WRITING = (Phase.RUNNING, Phase.UNDOING)
"""No other release of the application starts in these phases."""
IN_PROGRESS = (*WRITING, Phase.WAITING)
SUCCESSFUL = (Phase.WAITING, Phase.APPLIED, Phase.READY)


class ReleaseUser(ObjectSchema):
    """Who has made a release."""

    openapi_prefix = OPENAPI_PREFIX

    name = Str("Name of the user.")


class ReleaseSpec(ObjectSchema):
    """What was released."""

    openapi_prefix = OPENAPI_PREFIX

    application = Str("Name of the ApplySet, or one that is derived from the files.")
    number = Int("Counts the application's releases from 1.")
    user = Nested("Who has made the release.", ReleaseUser)
    commit = Str("The commit of the files, as the client has reported it.")
    images = ListOf("The images of the workloads.", Str("An image."))
    rollback_to = Int("The number of the release that this one has restored.")
    is_anonymous = Bool("True if the files had no ApplySet. Such a history is the first to be deleted at a limit.")
    content_bytes = Int("Size of the content.")


class ReleaseStatus(ObjectSchema):
    """How far a release has come."""

    openapi_prefix = OPENAPI_PREFIX

    phase = Str("One of Running, Undoing, Waiting, Applied, Ready, Failed and Undone.")
    message = Str("Why the release has failed.")
    step = Int("Index of the current step.")
    renewals = Int("Grows while an API server works on the release.")


class Release(ApiObject):
    """The record of an apply that has changed something. Deleting it stops a release that is in progress."""

    openapi_prefix = OPENAPI_PREFIX

    spec = Nested("What was released.", ReleaseSpec)
    status = Nested("How far the release has come.", ReleaseStatus)


class ReleaseContent(ApiObject):
    """A part of the objects and the plan of a Release."""

    openapi_prefix = OPENAPI_PREFIX

    data = Bytes("The part, compressed and encrypted.")


class _ReadOnly(Strategy):
    """A forged record would make the server act in another user's name."""

    def validate_create(self, _obj: Obj) -> list[FieldError]:
        """Reject every object."""
        return [forbidden("kind", "only the server creates it, when manifests are applied")]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Allow changes to the metadata only."""
        return [forbidden(field, "is read-only") for field in ("spec", "data") if new.get(field) != old.get(field)]


class _ReleaseStrategy(_ReadOnly):
    columns = (
        Column("Result", lambda obj, _now: obj.get("status", {}).get("phase", ""), description="State of the release."),
        Column(
            "User",
            lambda obj, _now: obj.get("spec", {}).get("user", {}).get("name", ""),
            description="Who has made the release.",
        ),
        AGE,
    )


RELEASE = builtin_kind(RELEASES, Release, _ReleaseStrategy())
CONTENT = builtin_kind(CONTENTS, ReleaseContent, _ReadOnly())
KINDS = (RELEASE, CONTENT)
