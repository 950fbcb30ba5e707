"""Find the resource, the path and the stored object of each manifest, as the caller."""

from collections.abc import Sequence
from contextlib import suppress

from windlass.apimachinery.apply.batches import resources_by_kind
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client.messages import path_of
from windlass.errors import ApiError, BadRequestError, ErrorDetails, FieldError, ForbiddenError, NotFoundError
from windlass_api.manifests.options import Options
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests


class Locator:
    """Reads each version's discovery document once, and again for a kind that it lacked."""

    def __init__(self, subrequests: Subrequests, options: Options) -> None:
        self._subrequests = subrequests
        self._options = options
        self._discovered: dict[str, dict[str, Resource]] = {}

    async def read_all(self, manifests: Sequence[Manifest]) -> list[Result]:
        """Return a result with the stored object for each manifest.

        A server error is raised for a project, which could otherwise overwrite another one.
        """
        is_strict = bool(self._options.origin.record)
        tolerated = (BadRequestError, ForbiddenError) if is_strict else (ApiError,)
        results = []
        for manifest in manifests:
            result = Result(manifest, namespace=manifest.namespace)
            with suppress(*tolerated):
                result.before = await self._get(await self.locate(result))
            results.append(result)
        return results

    async def read(self, path: str) -> Obj | None:
        """Return the stored object, {} if there is none, or None if that is unknown: the caller may lack `get`."""
        try:
            return await self._get(path)
        except ForbiddenError:
            return None

    async def _get(self, path: str) -> Obj:
        try:
            return await self._subrequests.get(path)
        except NotFoundError:
            return {}

    async def locate(self, result: Result) -> str:
        """Record the object's resource and namespace, and return its path. Raises ApiError."""
        return self.place(result, await self._resolve(result.manifest))

    def place(self, result: Result, resource: Resource) -> str:
        """Like `locate`, for a resource that is known."""
        manifest = result.manifest
        namespace = self._options.namespace
        result.resource = resource
        result.namespace = (manifest.namespace or namespace) if resource.namespaced else ""
        if self._options.enforce_namespace and result.namespace not in ("", namespace):
            raise bad_field(
                "metadata.namespace",
                f'the object is in namespace "{result.namespace}", but the request is for namespace "{namespace}"',
            )
        # Such a name would direct the subrequest to another path.
        for field, value in (("metadata.name", manifest.name), ("metadata.namespace", result.namespace)):
            if value in (".", "..") or "/" in value or "%" in value:
                raise bad_field(field, f"{field} {value!r} may not be '.' or '..', or contain '/' or '%'")
        return path_of(resource, result.namespace, manifest.name)

    async def _resolve(self, manifest: Manifest) -> Resource:
        """Look a kind up through discovery, which also covers custom resources and aggregated APIs."""
        api_version = manifest.api_version
        if manifest.kind not in self._discovered.get(api_version, ()):
            entries = await self._subrequests.discover(api_version)
            self._discovered[api_version] = resources_by_kind(api_version, entries)
        resource = self._discovered[api_version].get(manifest.kind)
        if resource is None:
            message = (
                f'the server has no kind "{manifest.kind}" in version "{api_version}"; '
                "check apiVersion and kind, or apply its CustomResourceDefinition first"
            )
            field = "kind" if self._discovered[api_version] else "apiVersion"
            raise UnknownKindError(message, details=ErrorDetails(causes=(FieldError(field, message),)))
        return resource


def bad_field(field: str, message: str) -> BadRequestError:
    """Return the error for one field of a manifest."""
    return BadRequestError(message, details=ErrorDetails(causes=(FieldError(field, message),)))
