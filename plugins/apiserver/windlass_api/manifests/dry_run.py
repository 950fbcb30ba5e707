"""Check all objects of a request by a dry run.

A dry run stores nothing, so the server rejects an object whose Namespace, CRD or ServiceAccount the real run would have
created a moment earlier. Such an object is checked as far as possible, and its result names what it `needs`. A release
stores those objects first, and then checks it again.
"""

import orjson

from windlass.aio.fairness import offload
from windlass.apimachinery.apply.batches import defined_types, partial_check_warning, reports_absence
from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import invalid
from windlass.apimachinery.types import Obj
from windlass.client.client import JSON
from windlass.client.messages import HttpRequest
from windlass.errors import ApiError, FieldError, ForbiddenError, NotFoundError
from windlass.registry.kind_sources import KindSources
from windlass_api.manifests import jobs
from windlass_api.manifests.applier import Applier
from windlass_api.manifests.ownership import OF_OTHER_FILES
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests

ACCESS_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
READS = 3
"""How often an object is read if it keeps changing during its check."""
_GRANTS = frozenset({"Namespace", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"})
PREREQUISITES = _GRANTS | {"CustomResourceDefinition", "PriorityClass", "RuntimeClass", "ServiceAccount"}
"""Kinds without which other objects are rejected."""
_RULES = frozenset(
    {
        "LimitRange",
        "MutatingAdmissionPolicy",
        "MutatingAdmissionPolicyBinding",
        "MutatingWebhookConfiguration",
        "Namespace",
        "ResourceQuota",
        "StorageClass",
        "ValidatingAdmissionPolicy",
        "ValidatingAdmissionPolicyBinding",
        "ValidatingWebhookConfiguration",
    }
)
"""Kinds that decide whether admission accepts other objects."""
_ENABLING = PREREQUISITES | _RULES


class DryRun:
    """Checks objects in the order in which they would be written."""

    def __init__(self, subrequests: Subrequests, applier: Applier, sources: KindSources) -> None:
        self._subrequests = subrequests
        self._applier = applier
        self._sources = sources
        self._enabling: dict[str, list[Result]] = {}
        """The changed objects that may make a later one acceptable, by the namespace for which they do, or ''."""
        self._definitions: dict[tuple[str, str], Result] = {}
        """The CRDs, by the apiVersion and kind of what they serve."""

    async def check(self, result: Result) -> None:
        """Fill in the result of an object whose stored state is `result.before`, or set its error."""
        with result.recording_errors():
            try:
                await self.check_alone(result)
            except ApiError as error:
                await self._check_with_earlier(result, error)
            if _is_enabling(result):
                namespace = result.manifest.name if result.manifest.kind == "Namespace" else result.namespace
                self._enabling.setdefault(namespace, []).append(result)
            self._definitions |= dict.fromkeys(defined_types(result.applied or {}), result)

    async def check_alone(self, result: Result) -> None:
        """Check an object against what is stored. Raises ApiError."""
        try:
            await self._apply_to_current(result)
        except ApiError as error:
            is_of_others = self._applier.membership(result).warning == OF_OTHER_FILES
            if is_of_others or not jobs.is_replaceable(result, error):
                raise
            await jobs.check_replacement(self._subrequests, result)

    async def _apply_to_current(self, result: Result) -> None:
        """Make sure that `before` and `applied` differ only by the files, not by what a controller did meanwhile."""
        if result.before is None:  # after a server error, the change could not be undone
            await self._applier.read(result)
        for _ in range(READS):
            await self._applier.apply(result)
            if not result.before or _version(result.before) == _version(result.applied or {}):
                return
            await self._applier.read(result)

    async def _check_with_earlier(self, result: Result, error: ApiError) -> None:
        """Raise the error, unless its cause may be that an earlier object was not stored."""
        manifest = result.manifest
        definition = self._definitions.get((manifest.api_version, manifest.kind))
        has_new_schema = definition is not None and definition.action != "unchanged" and error.code in (400, 422)
        if definition and (has_new_schema or isinstance(error, UnknownKindError)):
            await self._check_custom_resource(result, definition)
            result.needs = [definition]
        else:
            result.needs = [
                earlier for earlier in self._candidates(result, error) if _may_resolve(earlier, result, error)
            ]
        if not result.needs:
            raise error
        result.is_deferred = True
        result.action = "configured" if result.before else "created"
        result.applied = result.placed_object(is_new=True)
        result.warnings.append(partial_check_warning(result.needs[0].manifest))

    def _candidates(self, result: Result, error: ApiError) -> list[Result]:
        """Return the earlier objects that apply to an object's namespace. All of a new one's objects come here."""
        local = self._enabling.get(result.namespace, []) if result.namespace else []
        if isinstance(error, NotFoundError) and local and reports_absence(error, local[0].manifest):
            return local[:1]
        return [*local, *self._enabling.get("", ())]

    async def _check_custom_resource(self, result: Result, definition: Result) -> None:
        """Authorize and validate an object against a CRD that is not stored."""
        manifest = result.manifest
        assert definition.applied is not None
        declared = await offload(self._sources.declared_by, definition.applied)
        kind = next((kind for kind in declared if kind.api_version == manifest.api_version), None)
        if kind is None:
            raise UnknownKindError(f'the server would not serve "{manifest.kind}": custom resources are turned off')
        if result.resource is None:
            result.before = {}
        self._applier.locator.place(result, kind.resource)
        for verb in ("patch", "create"):
            await self._authorize(verb, kind.resource, result)
        _validate_custom_resource(kind, result.placed_object(is_new=True))

    async def _authorize(self, verb: str, resource: Resource, result: Result) -> None:
        name = result.manifest.name
        attributes = {"verb": verb, "group": resource.group, "resource": resource.plural, "name": name}
        review = orjson.dumps({"spec": {"resourceAttributes": attributes | {"namespace": result.namespace}}})
        response = await self._subrequests.send(HttpRequest("POST", ACCESS_REVIEWS, (), {"Content-Type": JSON}, review))
        if not orjson.loads(response.body)["status"]["allowed"]:
            raise ForbiddenError(f'{resource.qualified} "{name}" is forbidden: the user cannot {verb} this resource')


def _version(obj: Obj) -> str | None:
    version: str | None = obj["metadata"].get("resourceVersion")
    return version


def _is_enabling(result: Result) -> bool:
    if result.manifest.kind == "Service":
        return result.action == "configured"
    return result.action != "unchanged" and result.manifest.kind in _ENABLING


def _may_resolve(earlier: Result, result: Result, error: ApiError) -> bool:
    """Return whether storing a changed object may end the error of a later one."""
    kind = earlier.manifest.kind
    is_changed = earlier.action == "configured"
    if kind == "Service":  # it may give up a port or an address
        return result.manifest.kind == "Service" and "already allocated" in error.message
    if not is_changed and reports_absence(error, earlier.manifest):
        return True
    if isinstance(error, ForbiddenError):
        return kind in _GRANTS or kind in _RULES
    is_of_admission = "webhook" in error.message or "AdmissionPolicy" in error.message
    return is_changed and is_of_admission and kind in _RULES


def _validate_custom_resource(kind: KindDefinition, obj: Obj) -> None:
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
