"""The response of the manifests endpoint: one result per object, and an HTTP status for all of them."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from windlass.aio.escapes import drop_tracebacks
from windlass.apimachinery.apply.batches import placed_object
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.parsing.yamlparse import Position
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.schema import AnyValue, Bool, Int, ListOf, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import to_status
from windlass.apimachinery.types import Obj
from windlass.apis.resources import RELEASES
from windlass.errors import ApiError, BadRequestError
from windlass_api.manifests.applyset import PART_OF, RECORDS, SETTINGS_REVISION, Identity
from windlass_api.manifests.hooks import Timing

_UNDECLARED_FIELD = re.compile(r"(\S+): field not declared in schema")
HOOK_TTL_SECONDS = 60
"""A finished hook is kept for at least this long, so that the release sees its result."""
_OWN_RECORDS = frozenset(RECORDS) - {PART_OF}
"""An exported object has them, and only the server may set them."""


class UnknownKindError(BadRequestError):
    """The server does not serve an object's kind."""


class ReleaseFailedError(ApiError):
    """A hook or a workload has failed, or was not ready in time."""

    code = 424
    reason = "ReleaseFailed"


class ManifestResult(ObjectSchema):
    """The outcome for one object."""

    openapi_name = "dev.windlass.v1.ManifestResult"

    api_version = Str("API version of the object.")
    kind = Str("Kind of the object.")
    resource = Str("Plural name of the object's resource. Absent if the kind is unknown.")
    namespace = Str("Namespace of the object. Absent for cluster-scoped objects.")
    name = Str("Name of the object.")
    uid = Str("UID of the object that was written or deleted.")
    file = Str("Name of the file, in a multipart request.")
    document = Int(
        "Number of the document in its file, from 1. Empty documents are not counted. Absent if it is in no file."
    )
    line = Int("Line of the invalid field if it is known, otherwise the first line of the object.")
    action = Str(
        "One of created, configured, replaced, unchanged, ran, skipped, undone, deleted, absent, pruned, kept, failed."
    )
    warnings = ListOf("Warnings about the object.", Str("A warning."))
    error = AnyValue("The Status of a failed object.")
    hint = Str("How to correct a failed object, one item per line, or the reason for an action.")
    object = AnyValue(
        "The object as it was or would be stored. Only with includeObject=true, also for a released object."
    )


class Manifests(ObjectSchema):
    """The outcome of applying or deleting manifest files. The request body is the files themselves."""

    openapi_name = "dev.windlass.v1.Manifests"

    api_version = Str("Version of this representation.")
    kind = Str("Kind of this object.")
    status = Str("Success if every object succeeded, otherwise Failure.")
    message = Str("How many objects failed, and why the first one did.")
    dry_run = Bool("True if nothing was stored.")
    apply_set = Str("ID of the ApplySet of the files, if they have one.")
    release = Str("Name of the Release that records the changes, if there were any.")
    results = ListOf("One result per object, with Namespaces and CRDs first, or last in a deletion.", ManifestResult)


MANIFESTS = KindDefinition(
    "windlass.dev",
    "v1",
    "Manifests",
    "manifests",
    "manifests",
    namespaced=False,
    schema=Manifests,
    verbs=("create", "deletecollection"),
)


@dataclass(slots=True, eq=False)
class Result:
    """The outcome for one object, filled in as the object is processed."""

    manifest: Manifest
    resource: Resource | None = None
    namespace: str = ""
    uid: str = ""
    action: str = "failed"
    warnings: list[str] = field(default_factory=list)
    error: ApiError | None = None
    hint: str = ""
    before: Obj | None = None
    """The stored object: {} if there is none, or None if that is unknown."""
    applied: Obj | None = None
    has_outdated_records: bool = False
    timing: Timing = field(default_factory=Timing)
    needs: Sequence[Result] = ()
    """The objects that must be stored before this one can be checked."""
    is_deferred: bool = False
    replaces: str = ""
    """The UID of the Job or Pod that is deleted first."""
    settings_revision: str = ""
    membership: dict[str, str] = field(default_factory=dict)
    """The labels of the object's ApplySet."""

    @classmethod
    def of_unlisted(cls, resource: Resource, identity: Identity) -> Result:
        """Return the result of an object that is in no file."""
        obj = {"apiVersion": resource.api_version, "kind": identity.kind, "metadata": {"name": identity.name}}
        return cls(unlisted(obj), resource, identity.namespace)

    @contextmanager
    def recording_errors(self) -> Iterator[None]:
        """Make an ApiError of the block the object's error."""
        try:
            yield
        except ApiError as error:
            drop_tracebacks(error)  # their frames have every manifest of the request
            self.error = error

    def placed_object(self, *, is_new: bool) -> Obj:
        """Return the object to send, with the labels of its ApplySet and its revision of the settings."""
        obj = placed_object(self.manifest, self.namespace, is_new=is_new)
        metadata = obj["metadata"]
        labels = metadata.get("labels") or {}
        if isinstance(labels, dict) and (self.membership or labels.keys() & _OWN_RECORDS):
            user_labels = {key: value for key, value in labels.items() if key not in _OWN_RECORDS}
            metadata["labels"] = user_labels | self.membership
        if self.runs_as_hook and _is_short_lived(obj):
            obj = _with_value(obj, ("spec", "ttlSecondsAfterFinished"), HOOK_TTL_SECONDS)
        if self.settings_revision:
            path = ("spec", "template", "metadata", "annotations", SETTINGS_REVISION)
            obj = _with_value(obj, path, self.settings_revision)
        return obj

    @property
    def is_hook(self) -> bool:
        """Whether the object is applied only at certain events."""
        return bool(self.timing.events)

    @property
    def runs_as_hook(self) -> bool:
        """Whether the object is a hook that runs to completion."""
        return self.is_hook and self.identity.group_kind in ("Job.batch", "Pod")

    @property
    def label(self) -> str:
        """The object as kubectl names it: `deployment.apps/web`."""
        return f"{self.identity.group_kind.lower()}/{self.manifest.name}"

    @property
    def identity(self) -> Identity:
        """The object's name in any version of its group."""
        manifest = self.manifest
        return Identity(manifest.api_version.rpartition("/")[0], manifest.kind, self.namespace, manifest.name)

    @property
    def invalid_field(self) -> str:
        """The path of the first field that the error names, or ''."""
        if self.error is None:
            return ""
        if self.error.details.causes:
            return self.error.details.causes[0].field
        undeclared = _UNDECLARED_FIELD.search(self.error.message[:2048])
        return undeclared[1] if undeclared else ""

    def to_json(self, *, include_object: bool) -> Obj:
        """Return the result as a ManifestResult."""
        manifest = self.manifest
        fields = {
            "apiVersion": manifest.api_version,
            "kind": manifest.kind,
            "resource": self.resource and self.resource.plural,
            "namespace": self.namespace,
            "name": manifest.name,
            "uid": self.uid,
            "file": manifest.file,
            "document": manifest.document,
            "line": manifest.line_of(self.invalid_field),
            "action": "failed" if self.error else self.action,
            "warnings": self.warnings,
            "error": self.error and to_status(self.error),
            "hint": self.hint,
            "object": include_object and not self.error and self.applied,
        }
        return {key: value for key, value in fields.items() if value}


def unlisted(obj: Obj) -> Manifest:
    """Return the manifest of an object that is in no file of the request."""
    return Manifest(obj, "", 0, Position(0))


def _is_short_lived(job: Obj) -> bool:
    seconds = job["spec"].get("ttlSecondsAfterFinished") if isinstance(job.get("spec"), dict) else None
    return isinstance(seconds, int) and 0 <= seconds < HOOK_TTL_SECONDS


def _with_value(parent: Any, path: Sequence[str], value: object) -> Any:
    """Return a copy with a nested value. What is no mapping stays as it is, for validation to reject."""
    if not path:
        return value
    if parent is not None and not isinstance(parent, dict):
        return parent
    members = parent or {}
    return members | {path[0]: _with_value(members.get(path[0]), path[1:], value)}


@dataclass(slots=True)
class Outcome:
    """The results of a request, and the name of its Release if it has one."""

    results: list[Result]
    release: str = ""
    includes_objects: bool = False

    @property
    def has_succeeded(self) -> bool:
        """Whether no result has an error."""
        return all(result.error is None for result in self.results)

    def fail(self, namespace: str, message: str) -> None:
        """Add a result for the release itself, unless an object has the error. Clients look for errors only there."""
        if self.has_succeeded:
            result = Result.of_unlisted(RELEASES, Identity(RELEASES.group, "Release", namespace, self.release or "-"))
            result.error = ReleaseFailedError(message)
            self.results.append(result)

    def summarize(self, *, dry_run: bool) -> tuple[int, Obj]:
        """Return the HTTP status and the body. The status is 200, or that of the first object that failed."""
        body: Obj = {"apiVersion": MANIFESTS.api_version, "kind": MANIFESTS.kind, "status": "Success"}
        code = 200
        failed = [(result, result.error) for result in self.results if result.error is not None]
        if failed:
            first, error = failed[0]
            manifest = first.manifest
            where = manifest.locate(first.invalid_field) if manifest.document else f'{manifest.kind} "{manifest.name}"'
            message = f"{len(failed)} of {len(self.results)} objects failed; {where}: {error}"
            body |= {"status": "Failure", "message": str(error) if isinstance(error, ReleaseFailedError) else message}
            code = error.code
        if self.release:
            body["release"] = self.release
        entries = [result.to_json(include_object=self.includes_objects) for result in self.results]
        return code, body | {"dryRun": dry_run, "results": entries}
