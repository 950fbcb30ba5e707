"""Dry runs of objects that depend on others in the same request.

A dry run stores nothing, so the server rejects an object whose Namespace, CRD or ServiceAccount the real run would have
created a moment earlier. Such an object is checked as far as possible and reported with a warning, not as a failure.
"""

from collections.abc import Iterable

from windlass.apimachinery.apply.batches import reports_absence
from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import invalid
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, FieldError
from windlass_api.manifests.results import Result


def missing_dependency(error: ApiError, namespace: str, earlier: Iterable[Result]) -> Manifest | None:
    """Return the object that this dry run simulated creating and whose absence caused the error, if there is one."""
    for result in earlier:
        manifest = result.manifest
        in_scope = result.action == "created" and result.namespace in ("", namespace)
        if in_scope and reports_absence(error, manifest):
            return manifest
    return None


def validate_custom_resource(kind: KindDefinition, obj: Obj) -> None:
    """Validate an object against the schema and the rules of a CRD that is not stored. Raises 422."""
    decoded = decode(kind.schema, obj)
    name = obj["metadata"]["name"]
    causes = [
        *(FieldError("metadata.name", problem) for problem in kind.strategy.check_name(name)),
        *(FieldError(path, "field not declared in schema") for path in decoded.unknown),
        *decoded.errors,
    ]
    if not causes:
        kind.strategy.prepare_for_create(decoded.obj)
        kind.strategy.default(decoded.obj)
        causes = [*kind.strategy.validate(decoded.obj), *kind.strategy.validate_create(decoded.obj)]
    if causes:
        raise invalid(kind.kind, kind.group, name, causes)
