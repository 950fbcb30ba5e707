"""Built-in resources that are not served, because their plugin is blocked or their kind is disabled."""

from windlass.api.http.paths import PAGE_NOT_FOUND, ParsedPath
from windlass.apimachinery.resource import Resource
from windlass.apis import resources
from windlass.errors import HIDDEN_OBJECTS, ErrorDetails, FieldError, NotFoundError
from windlass.registry.backend import Backend

BUILT_IN = {value[:3]: value for value in vars(resources).values() if isinstance(value, Resource)}


async def is_stored(backend: Backend, resource: Resource, namespace: str) -> bool:
    """Return whether a namespace has objects of a resource in the store. '' is every namespace."""
    prefix = f"{resource.group or 'core'}/{resource.plural}/{namespace}/"
    return bool(await backend.cache.search(prefix, backend.barrier_timeout_seconds))


async def not_served(backend: Backend, path: ParsedPath) -> NotFoundError:
    """Return the 404 for an unknown resource. Its cause keeps clients from taking stored objects for deleted."""
    resource = BUILT_IN.get((path.group, path.version, path.plural))
    if resource is None or not await is_stored(backend, resource, path.namespace):
        return NotFoundError(PAGE_NOT_FOUND)
    message = f"{resource.qualified} are stored, but their plugin is blocked or their kind is disabled"
    return NotFoundError(PAGE_NOT_FOUND, details=ErrorDetails(causes=(FieldError("", message, HIDDEN_OBJECTS),)))
