"""The response of the manifests endpoint: one result per object, and an HTTP status for all of them."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.schema import AnyValue, Bool, Int, ListOf, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import to_status
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, BadRequestError
from windlass_api.manifests.applyset import Identity

_UNDECLARED_FIELD = re.compile(r"(\S+): field not declared in schema")


class UnknownKindError(BadRequestError):
    """The server does not serve an object's kind."""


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
    action = Str("One of created, configured, unchanged, deleted, absent, pruned, kept and failed.")
    warnings = ListOf("Warnings about the object.", Str("A warning."))
    error = AnyValue("The Status of a failed object.")
    hint = Str("How to correct a failed object, one item per line, or why an object was kept.")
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
    results = ListOf("One result per object, in the order in which the objects were processed.", ManifestResult)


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


@dataclass(slots=True)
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
    applied: Obj | None = None
    membership: dict[str, str] = field(default_factory=dict)
    """The labels of the object's ApplySet."""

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

    def to_json(self) -> Obj:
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
            "action": self.action,
            "warnings": self.warnings,
            "error": self.error and to_status(self.error),
            "hint": self.hint,
            "object": self.applied,
        }
        return {key: value for key, value in fields.items() if value}


def summarize(results: Sequence[Result], *, dry_run: bool) -> tuple[int, Obj]:
    """Return the HTTP status and the body. The status is 200, or that of the first object that failed."""
    body: Obj = {"apiVersion": MANIFESTS.api_version, "kind": MANIFESTS.kind, "status": "Success"}
    code = 200
    failed = [(result, result.error) for result in results if result.error is not None]
    if failed:
        first, error = failed[0]
        manifest = first.manifest
        where = manifest.locate(first.invalid_field) if manifest.document else f'{manifest.kind} "{manifest.name}"'
        body |= {"status": "Failure", "message": f"{len(failed)} of {len(results)} objects failed; {where}: {error}"}
        code = error.code
    return code, body | {"dryRun": dry_run, "results": [result.to_json() for result in results]}
