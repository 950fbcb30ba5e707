"""Admission runs after authorization and before the store. All plugins mutate first, then all validate."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Protocol

from windlass.plugin.interfaces.authn import Attributes, Decision, ObjectReader, UserInfo


@dataclass(slots=True)
class AdmissionRequest:
    """A write under admission.

    `obj` is a private copy (None on DELETE); `old` is the stored object (None on CREATE).
    """

    operation: str
    group: str
    version: str
    kind: str
    resource: str
    subresource: str
    namespace: str
    name: str
    obj: dict[str, Any] | None
    old: dict[str, Any] | None
    user: UserInfo
    dry_run: bool
    reader: ObjectReader
    warnings: list[str]
    authorize: Callable[[Attributes], Decision] | None = None
    """Queries the server's authorizers. None if a part of the API server itself writes."""
    kind_api_version: str = ""
    """The apiVersion of `kind`, if a subresource has a kind of its own. `group` and `version` are the parent's."""


class AdmissionPlugin(Protocol):
    """An admission plugin. Raise an ApiError to deny the request.

    A plugin needs only one of the two methods. If it lacks both, or one for which it lists resources, writes fail.
    Either method may be `async def`, to wait for a service. It then runs on the event loop and must not block.

    Optional class attributes:

    - `admits = ("pods", "pods/binding", "jobs.batch")` and `validates = ()` limit the resources that each method is
      called for. A name includes its API group, unless that is the core group.
    - `keeps_schema = True` declares that `admit` leaves the object valid and defaulted. The API server then does not
      decode it again, and calls its synchronous `admit` a second time if others have changed the object. It only takes
      effect for built-in plugins.
    """

    name: str

    def admit(self, request: AdmissionRequest) -> Awaitable[None] | None:
        """Mutate `request.obj` in place."""
        ...

    def validate(self, request: AdmissionRequest) -> Awaitable[None] | None:
        """Reject the request by raising ForbiddenError or InvalidError. Do not modify it."""
        ...
