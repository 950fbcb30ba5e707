"""Apply or delete the objects of one request, in dependency order, one subrequest at a time."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import orjson

from windlass.aio.escapes import drop_tracebacks
from windlass.aio.fairness import offload
from windlass.apimachinery.apply.batches import (
    BEING_DELETED,
    ESTABLISH_SECONDS,
    POLL_SECONDS,
    defined_types,
    deleted_uid,
    deletion_order,
    partial_check_warning,
    placed_object,
    rank,
    resources_by_kind,
    update_action,
    warnings_in,
)
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client.client import JSON
from windlass.client.messages import HttpRequest, HttpResponse, path_of
from windlass.errors import (
    ApiError,
    BadRequestError,
    ErrorDetails,
    FieldError,
    ForbiddenError,
    NotFoundError,
    RequestTimeoutError,
)
from windlass.objects import labels_of
from windlass.registry.kind_sources import KindSources
from windlass_api.manifests import dry_run, helm_hooks, namespaces
from windlass_api.manifests.applyset import CREATED, PART_OF, RECORDS, Identity, is_configured
from windlass_api.manifests.creation import creation_record
from windlass_api.manifests.declared import is_fully_declared
from windlass_api.manifests.members import Member
from windlass_api.manifests.ownership import OF_OTHER_FILES, Membership, Ownership, labels_to_keep
from windlass_api.manifests.releasing import NOT_CREATED, release, set_labels
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.manifests.writing import WriteOptions, write
from windlass_kinds.rules.firewalls import NodeFirewalls

ACCESS_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
_OWN_RECORDS = frozenset(RECORDS) - {PART_OF}
"""An exported object has them, and only the server may set them."""


@dataclass(frozen=True, slots=True)
class Options:
    """The query parameters of a request. `namespace` is required of every object if `enforce_namespace` is set."""

    namespace: str
    enforce_namespace: bool
    field_manager: str
    field_validation: str
    force: bool
    dry_run: bool
    include_object: bool = False
    overrides_edits: bool = False
    """Whether conflicts with manual changes are resolved in favour of the file."""
    take_over: bool = False
    only_created: bool = False
    """Whether a deletion keeps an object that the files did not create, even if they declare all of it."""


class Batch:
    """Processes the objects of one request. A failed object does not stop the others.

    Objects that are not finished at `deadline`, in event loop time, fail with a timeout.
    """

    def __init__(
        self,
        subrequests: Subrequests,
        options: Options,
        deadline: float,
        sources: KindSources,
        firewalls: NodeFirewalls,
    ) -> None:
        self._firewalls = firewalls
        self._sources = sources
        self._subrequests = subrequests
        self._options = options
        self._deadline = deadline
        self._params = [("dryRun", "All")] if options.dry_run else []
        self._results: list[Result] = []
        self._discovered: dict[str, dict[str, Resource]] = {}
        self._definitions: dict[tuple[str, str], tuple[Manifest, Obj]] = {}
        """The CRDs of this request, by the apiVersion and kind of what they serve."""
        self._ownership: Ownership | None = None

    async def read(self, manifests: Sequence[Manifest], *, is_strict: bool) -> dict[Identity, Obj]:
        """Return the stored objects, with {} for one that cannot be read. With `is_strict`, raise a server error."""
        tolerated = (BadRequestError, ForbiddenError, NotFoundError) if is_strict else (ApiError,)
        stored: dict[Identity, Obj] = {}
        for manifest in manifests:
            result = Result(manifest, namespace=manifest.namespace)
            obj = None
            with suppress(*tolerated):
                resource = await self._resolve(manifest)
                obj = await self._subrequests.get(self._place(result, resource))
            stored[result.identity] = obj or {}
        return stored

    async def apply(self, manifests: Sequence[Manifest], ownership: Ownership | None) -> list[Result]:
        """Apply Namespaces, then CRDs, then the other objects in the order given."""
        self._ownership = ownership
        return await self._each(sorted(manifests, key=rank), self._apply)

    async def delete(self, manifests: Sequence[Manifest], kept: Mapping[Identity, str]) -> list[Result]:
        """Delete the objects in the reverse of the order in which they are applied. `kept` says why some may stay."""
        for manifest in manifests:
            self._note_definition(manifest, manifest.obj)
        return await self._each(deletion_order(manifests), partial(self._delete, kept))

    async def _each(self, manifests: Sequence[Manifest], process: Callable[[Result], Awaitable[None]]) -> list[Result]:
        for manifest in manifests:
            result = Result(manifest, namespace=manifest.namespace)
            try:
                if asyncio.get_running_loop().time() >= self._deadline:
                    raise RequestTimeoutError("not attempted: the request ran out of time; send fewer objects at once")
                async with asyncio.timeout_at(self._deadline):
                    await process(result)
            except TimeoutError:
                result.error = RequestTimeoutError("the request ran out of time; this object may have been written")
            except ApiError as error:
                drop_tracebacks(error)  # they have this frame, and so every manifest of the request
                result.error = error
            self._results.append(result)
        return self._results

    async def _apply(self, result: Result) -> None:
        manifest = result.manifest
        self._check_duplicates(result)
        try:
            resource = await self._resolve(manifest)
        except UnknownKindError:
            # The kind may be served in a moment if this request has applied its CRD.
            if (manifest.api_version, manifest.kind) not in self._definitions:
                raise
            if self._options.dry_run:
                await self._simulate_custom_resource(result)
                return
            resource = await self._wait_until_served(manifest)
        path = self._place(result, resource)
        before = await self._read(path)
        try:
            membership = self._membership(result, before)
            response = await self._write_member(path, result, before, membership)
        except ApiError as error:
            if isinstance(error, ForbiddenError) and before and namespaces.is_optional(manifest.obj):
                result.action = "unchanged"  # a namespace's own administrator may read it, but not write it
                result.warnings += namespaces.missing_label_warnings(manifest.obj, before)
                result.applied = before if self._options.include_object else None
                return
            if not (self._options.dry_run and await self._is_dry_run_artifact(result, error)):
                raise
            result.action = "configured" if before else "created"
            result.warnings += helm_hooks.hook_warnings(manifest.obj)
            result.applied = _placed_object(result, is_new=True) if self._options.include_object else None
            return
        applied = await self._record_creation(path, result, response, before, membership)
        self._note_definition(manifest, applied)
        result.warnings += warnings_in(response.headers)
        result.warnings += helm_hooks.hook_warnings(manifest.obj)
        result.warnings += [f"{one.cause}; to open it, {one.remedy}" for one in self._firewalls.closures(applied)]
        result.applied = applied if self._options.include_object else None
        result.uid = "" if self._options.dry_run else applied["metadata"].get("uid", "")
        if response.status == 201:
            result.action = "created"
        else:
            result.action = update_action(before, applied, RECORDS)
        if membership.warning and self._is_worth_a_warning(result, membership):
            result.warnings.append(membership.warning)
        if applied["metadata"].get("deletionTimestamp"):
            result.warnings.append(BEING_DELETED)

    def _membership(self, result: Result, before: Obj | None) -> Membership:
        if before is None:
            return Membership({})  # an object that cannot be read may have another owner
        if self._ownership is not None:
            return self._ownership.membership(result.identity, before, self._options.field_manager)
        return Membership(labels_to_keep(result.identity, before, self._options.field_manager) if before else {})

    def _is_worth_a_warning(self, result: Result, membership: Membership) -> bool:
        # A user who prunes expects to own the objects. Others need to know only when they change another owner's.
        assert self._ownership is not None
        is_overwriting = membership.warning == OF_OTHER_FILES or self._ownership.is_project
        matters = self._ownership.apply_set.prune or (is_overwriting and result.action == "configured")
        return matters and result.manifest.kind != "Namespace"

    async def _record_creation(
        self, path: str, result: Result, response: HttpResponse, before: Obj | None, membership: Membership
    ) -> Obj:
        """Record that the files created an object, if they did. Return the object."""
        applied: Obj = orjson.loads(response.body)
        if self._options.dry_run or not membership.is_owned:
            return applied
        if not before and response.status != 201:  # another client created it between the read and the write
            assert self._ownership is not None
            result.membership = self._ownership.labels(result.identity, configured=True)
            response = await self._write(path, result, before, is_new=False)
            return dict(orjson.loads(response.body))
        if labels_of(applied).get(CREATED) != creation_record(applied):
            with suppress(ApiError):  # the next apply adds the record
                return await set_labels(self._subrequests, path, applied, {CREATED: creation_record(applied)})
        return applied

    async def _write_member(
        self, path: str, result: Result, before: Obj | None, membership: Membership
    ) -> HttpResponse:
        """Write an object with the labels of its ApplySet."""
        labels = membership.labels
        if labels and before == {} and _inherits_labels(result.manifest) and not self._options.dry_run:
            # Add the set's labels in a second write, or the object would not inherit those of its pod template.
            created = await self._write(path, result, before, is_new=True)
            result.membership = labels
            await self._write(path, result, before, is_new=True)
            return created
        earlier = namespaces.earlier_labels(result.manifest.obj, before, self._options.field_manager) if before else {}
        result.membership = earlier | labels
        return await self._write(path, result, before, is_new=before == {})

    async def _write(self, path: str, result: Result, before: Obj | None, *, is_new: bool) -> HttpResponse:
        options = WriteOptions(
            field_manager=self._options.field_manager,
            field_validation=self._options.field_validation,
            force=self._options.force,
            overrides_edits=self._options.overrides_edits,
            dry_run=self._options.dry_run,
        )
        obj = _placed_object(result, is_new=is_new)
        response, warnings = await write(self._subrequests, path, obj, before, options)
        result.warnings += warnings
        return response

    async def _read(self, path: str) -> Obj | None:
        """Return the stored object, {} if there is none, or None if that is unknown: the caller may lack `get`."""
        try:
            return await self._subrequests.get(path)
        except ApiError as error:
            return {} if isinstance(error, NotFoundError) else None

    async def _is_dry_run_artifact(self, result: Result, error: ApiError) -> bool:
        """Return whether an object failed only because this dry run did not store an earlier one."""
        manifest = result.manifest
        dependency = dry_run.missing_dependency(error, result.namespace, self._results)
        if dependency:
            result.warnings.append(partial_check_warning(dependency))
            return True
        source, _ = self._definitions.get((manifest.api_version, manifest.kind), (None, None))
        if error.code in (400, 422) and any(
            earlier.manifest is source and earlier.action == "configured" for earlier in self._results
        ):
            await self._simulate_custom_resource(result)  # the server used the old schema
            return True
        return False

    async def _delete(self, kept: Mapping[Identity, str], result: Result) -> None:
        manifest = result.manifest
        try:
            resource = await self._resolve(manifest)
            path = self._place(result, resource)
            member = await self._member(result, resource, path)
            reason = NOT_CREATED if is_configured(result.identity, member.obj) else kept.get(result.identity)
            if reason and not await self._may_delete_adopted(result, member):
                await self._keep(result, member, reason)
                return
            params = [*self._params, ("propagationPolicy", "Background")]
            response = await self._subrequests.send(HttpRequest("DELETE", path, params))
        except UnknownKindError:
            if (manifest.api_version, manifest.kind) not in self._definitions:
                raise
            result.action = "absent"
        except NotFoundError:
            result.action = "absent"
        else:
            result.uid = deleted_uid(orjson.loads(response.body))
            result.action = "deleted"
            result.warnings += warnings_in(response.headers)
            if reason:
                result.warnings.append(f"{reason}; --only-created keeps such an object")

    async def _member(self, result: Result, resource: Resource, path: str) -> Member:
        """Return the object to delete. Its content is {} if that does not matter, or cannot be read."""
        stored: Obj = {}
        if not self._options.take_over:
            with suppress(ForbiddenError):
                stored = await self._subrequests.get(path)
        return Member(result.identity, resource, stored)

    async def _may_delete_adopted(self, result: Result, member: Member) -> bool:
        """Return whether an object that the files did not create can be deleted without losing more than they have."""
        if self._options.only_created or not member.obj:
            return False
        return await is_fully_declared(self._subrequests, member, _placed_object(result, is_new=True))

    async def _keep(self, result: Result, member: Member, reason: str) -> None:
        if is_configured(member.identity, member.obj):
            # It stays marked, so that repeating the command does not delete it.
            _, reason = await release(self._subrequests, member, self._params, stays_member=True)
        result.action = "kept"
        result.hint = reason
        if not self._options.only_created:
            result.hint += "; --take-over deletes it"
            result.warnings.append("not deleted, because it may hold more than the files declare; see --take-over")

    def _check_duplicates(self, result: Result) -> None:
        """Apply `fieldValidation` to repeated keys here: the JSON of the subrequest no longer has them."""
        paths = result.manifest.duplicates
        messages = [f'duplicate field "{path}"' for path in paths]
        if paths and self._options.field_validation == "Strict":
            raise _bad_field(paths[0], f"strict decoding error: {', '.join(messages)}")
        if self._options.field_validation == "Warn":
            result.warnings += messages

    def _place(self, result: Result, resource: Resource) -> str:
        """Record the object's resource and namespace, and return its path."""
        manifest = result.manifest
        namespace = self._options.namespace
        result.resource = resource
        result.namespace = (manifest.namespace or namespace) if resource.namespaced else ""
        if self._options.enforce_namespace and result.namespace not in ("", namespace):
            raise _bad_field(
                "metadata.namespace",
                f'the object is in namespace "{result.namespace}", but the request is for namespace "{namespace}"',
            )
        # Such a name would direct the subrequest to another path.
        for field, value in (("metadata.name", manifest.name), ("metadata.namespace", result.namespace)):
            if value in (".", "..") or "/" in value or "%" in value:
                raise _bad_field(field, f"{field} {value!r} may not be '.' or '..', or contain '/' or '%'")
        return path_of(resource, result.namespace, manifest.name)

    async def _resolve(self, manifest: Manifest) -> Resource:
        """Look a kind up through discovery, which also covers custom resources and aggregated APIs."""
        api_version = manifest.api_version
        if manifest.kind not in self._discovered.get(api_version, ()):
            self._discovered[api_version] = await self._discover(api_version)
        resource = self._discovered[api_version].get(manifest.kind)
        if resource is None:
            message = (
                f'the server has no kind "{manifest.kind}" in version "{api_version}"; '
                "check apiVersion and kind, or apply its CustomResourceDefinition first"
            )
            field = "kind" if self._discovered[api_version] else "apiVersion"
            raise UnknownKindError(message, details=ErrorDetails(causes=(FieldError(field, message),)))
        return resource

    async def _discover(self, api_version: str) -> dict[str, Resource]:
        return resources_by_kind(api_version, await self._subrequests.discover(api_version))

    def _note_definition(self, manifest: Manifest, obj: Obj) -> None:
        self._definitions |= dict.fromkeys(defined_types(obj), (manifest, obj))

    async def _wait_until_served(self, manifest: Manifest) -> Resource:
        """Wait for the CRD controller to establish a CRD that this request applied."""
        loop = asyncio.get_running_loop()
        give_up = loop.time() + ESTABLISH_SECONDS
        while loop.time() < give_up:
            await asyncio.sleep(POLL_SECONDS)
            try:
                return await self._resolve(manifest)
            except UnknownKindError:
                continue
        definition, _ = self._definitions.pop((manifest.api_version, manifest.kind))
        raise RequestTimeoutError(
            f'CustomResourceDefinition "{definition.name}" is not established; see its conditions'
        )

    async def _simulate_custom_resource(self, result: Result) -> None:
        """Authorize and validate an object against a CRD that this dry run did not store."""
        manifest = result.manifest
        source, definition = self._definitions[manifest.api_version, manifest.kind]
        declared = await offload(self._sources.declared_by, definition)
        kind = next((kind for kind in declared if kind.api_version == manifest.api_version), None)
        if kind is None:
            raise UnknownKindError(f'the server would not serve "{manifest.kind}": custom resources are turned off')
        self._place(result, kind.resource)
        for verb in ("patch", "create"):
            await self._authorize(verb, kind.resource, result)
        dry_run.validate_custom_resource(kind, _placed_object(result, is_new=True))
        result.action = "created"
        result.applied = _placed_object(result, is_new=True) if self._options.include_object else None
        result.warnings.append(partial_check_warning(source))

    async def _authorize(self, verb: str, resource: Resource, result: Result) -> None:
        name = result.manifest.name
        attributes = {"verb": verb, "group": resource.group, "resource": resource.plural, "name": name}
        review = orjson.dumps({"spec": {"resourceAttributes": attributes | {"namespace": result.namespace}}})
        response = await self._subrequests.send(HttpRequest("POST", ACCESS_REVIEWS, (), {"Content-Type": JSON}, review))
        if not orjson.loads(response.body)["status"]["allowed"]:
            raise ForbiddenError(f'{resource.qualified} "{name}" is forbidden: the user cannot {verb} this resource')


def _inherits_labels(manifest: Manifest) -> bool:
    """Return whether an object gets the labels of its pod template, which it does only if it is created without any."""
    is_inheriting_kind = (manifest.api_version, manifest.kind) in (("batch/v1", "Job"), ("v1", "ReplicationController"))
    return is_inheriting_kind and not labels_of(manifest.obj)


def _placed_object(result: Result, *, is_new: bool) -> Obj:
    """Return the object to send, with the labels of its ApplySet."""
    obj = placed_object(result.manifest, result.namespace, is_new=is_new)
    metadata = obj["metadata"]
    labels = metadata.get("labels") or {}
    if isinstance(labels, dict) and (result.membership or labels.keys() & _OWN_RECORDS):
        user_labels = {key: value for key, value in labels.items() if key not in _OWN_RECORDS}
        metadata["labels"] = user_labels | result.membership
    return obj


def _bad_field(field: str, message: str) -> BadRequestError:
    return BadRequestError(message, details=ErrorDetails(causes=(FieldError(field, message),)))
