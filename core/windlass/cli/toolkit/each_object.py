"""Apply or delete manifests with one request per object, for a server without the manifests endpoint.

Nothing records which files created an object, so there is no pruning. No object is written until all have passed a dry
run.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, groupby

import orjson

from windlass.apimachinery.apply import batches
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client.access.waiting import BlockingClock
from windlass.client.client import APPLY_PATCH, Client
from windlass.client.manifests import ObjectResult
from windlass.client.messages import path_of
from windlass.errors import ApiError, BadRequestError, ConflictError, NotFoundError
from windlass.version import missing_kind_hint

Step = Callable[[Manifest, ObjectResult], Awaitable[ObjectResult]]


class EachObject:
    """The requests of one command. The arguments are those of `apply_manifests`."""

    def __init__(self, client: Client, namespace: str, default_namespace: str) -> None:
        self._client = client
        self._namespace = namespace
        self._default_namespace = default_namespace or "default"
        self._params: dict[str, str] = {}
        self._served: dict[str, dict[str, Resource]] = {}
        self._defined: set[tuple[str, str]] = set()
        """The types whose CRDs this command has stored."""

    async def preview(self, manifests: Sequence[Manifest]) -> list[ObjectResult]:
        """Return whether each object would be created or configured. This needs no permission to write."""

        async def look_up(manifest: Manifest, result: ObjectResult) -> ObjectResult:
            return replace(result, action="configured" if await self._read(result) else "created", object=manifest.obj)

        return [await self._attempt(manifest, look_up) for manifest in manifests]

    async def apply(
        self, manifests: Sequence[Manifest], *, dry_run: bool, force: bool, field_manager: str
    ) -> list[ObjectResult]:
        """Apply Namespaces, then CRDs, then the other objects. A dry run can check those fully only after the first."""
        self._params = {"fieldManager": field_manager or batches.FIELD_MANAGER, "force": str(force).lower()}
        stages = [list(stage) for _, stage in groupby(sorted(manifests, key=batches.rank), batches.rank)]
        return await self._run(stages, self._apply, dry_run=dry_run)

    async def delete(self, manifests: Sequence[Manifest], *, dry_run: bool) -> list[ObjectResult]:
        """Delete the objects in the reverse of the order in which they are applied."""
        self._params = {"propagationPolicy": "Background"}
        defined = [defined for manifest in manifests for defined in batches.defined_types(manifest.obj)]
        ordered = batches.deletion_order(manifests)
        # The objects of a CRD that is already deleted are absent, not mistyped.
        remaining = [item for item in ordered if (item.api_version, item.kind) not in defined or await self._find(item)]
        return await self._run([remaining], self._delete, dry_run=dry_run)

    async def served(self, api_version: str) -> dict[str, Resource]:
        """Return the resources of an API version, by kind."""
        group, _, version = api_version.rpartition("/")
        try:
            response = await self._client.raw("GET", f"/apis/{api_version}" if group else f"/api/{version}")
        except NotFoundError:
            return {}
        return batches.resources_by_kind(api_version, orjson.loads(response.body)["resources"])

    async def _run(self, stages: Sequence[Sequence[Manifest]], step: Step, *, dry_run: bool) -> list[ObjectResult]:
        results: list[ObjectResult] = []
        for index, stage in enumerate(stages):
            self._params["dryRun"] = "All"
            checked = await self._check([*chain(*stages[index:])], step)
            if dry_run:
                return checked
            if any(result.error for result in checked):
                reason = "another object was rejected"
                return results + [
                    result if result.error else replace(result, action="skipped", hint=reason) for result in checked
                ]
            del self._params["dryRun"]
            results += [await self._attempt(manifest, step) for manifest in stage]
        return results

    async def _check(self, manifests: Sequence[Manifest], step: Step) -> list[ObjectResult]:
        """Return the results of a dry run. An object does not fail for lack of an earlier one, which was not stored."""
        results = []
        unstored = list[Manifest]()
        for manifest in manifests:
            result = await self._attempt(manifest, step)
            if result.error:
                needed = _dependency(manifest, result.error, unstored)
                if needed:
                    warnings = [batches.partial_check_warning(needed)]
                    result = replace(result, action="created", error=None, warnings=warnings, object=manifest.obj)
            if result.action in ("created", "configured"):
                unstored.append(manifest)
            results.append(result)
        return results

    async def _attempt(self, manifest: Manifest, step: Step) -> ObjectResult:
        group, _, version = manifest.api_version.rpartition("/")
        unknown = Resource(group, version, "")
        result = ObjectResult(unknown, manifest.kind, "", manifest.name, "", "failed", manifest.locate(), (), None)
        try:
            result = replace(result, resource=await self._resolve(manifest))
            if result.resource.namespaced:
                result = replace(result, namespace=manifest.namespace_in(self._namespace) or self._default_namespace)
            return await step(manifest, result)
        except ApiError as error:
            location = manifest.locate(next((cause.field for cause in error.details.causes), ""))
            is_owned = isinstance(error, ConflictError) and bool(error.details.causes)
            hint = "remove these fields from the file, or pass --force-conflicts" if is_owned else ""
            hint = hint if result.resource.plural else missing_kind_hint()
            return replace(result, error=error, location=location, hint=hint)

    async def _apply(self, manifest: Manifest, result: ObjectResult) -> ObjectResult:
        before = await self._read(result)
        body = batches.placed_object(manifest, result.namespace, is_new=not before)
        headers = {"Content-Type": APPLY_PATCH}
        response = await self._client.raw("PATCH", _path(result), params=self._params, body=body, headers=headers)
        applied = orjson.loads(response.body)
        warnings = [
            *(f'duplicate field "{path}"' for path in manifest.duplicates),
            *batches.warnings_in(response.headers),
        ]
        if applied["metadata"].get("deletionTimestamp"):
            warnings.append(batches.BEING_DELETED)
        action = batches.update_action(before, applied) if before else "created"
        if "dryRun" not in self._params:
            self._defined.update(batches.defined_types(applied))
            result = replace(result, uid=applied["metadata"].get("uid", ""))
        return replace(result, action=action, warnings=warnings, object=applied)

    async def _delete(self, _manifest: Manifest, result: ObjectResult) -> ObjectResult:
        try:
            response = await self._client.raw("DELETE", _path(result), params=self._params)
        except NotFoundError:
            return replace(result, action="absent")
        uid = batches.deleted_uid(orjson.loads(response.body))
        return replace(result, action="deleted", uid=uid, warnings=batches.warnings_in(response.headers))

    async def _read(self, result: ObjectResult) -> Obj:
        with suppress(NotFoundError):
            return await self._client.get(result.resource, result.name, result.namespace)
        return {}

    async def _find(self, manifest: Manifest) -> Resource | None:
        if manifest.kind not in self._served.get(manifest.api_version, ()):
            self._served[manifest.api_version] = await self.served(manifest.api_version)
        return self._served[manifest.api_version].get(manifest.kind)

    async def _resolve(self, manifest: Manifest) -> Resource:
        """Return an object's resource. It takes a moment until a new CRD is served."""
        key = (manifest.api_version, manifest.kind)
        clock = BlockingClock()
        deadline = clock.monotonic() + (batches.ESTABLISH_SECONDS if key in self._defined else 0)
        self._defined.discard(key)
        while (resource := await self._find(manifest)) is None:
            if clock.monotonic() >= deadline:
                raise BadRequestError(f'no matches for kind "{manifest.kind}" in version "{manifest.api_version}"')
            await clock.sleep(batches.POLL_SECONDS)
        return resource


def _dependency(manifest: Manifest, error: ApiError, unstored: Sequence[Manifest]) -> Manifest | None:
    """Return the unstored object that may explain an error: one that it names, or the object's new or changed CRD."""
    for other in unstored:
        is_definition = (manifest.api_version, manifest.kind) in batches.defined_types(other.obj)
        if batches.reports_absence(error, other) or (is_definition and error.code in (400, 422)):
            return other
    return None


def _path(result: ObjectResult) -> str:
    return path_of(result.resource, result.namespace, result.name)
