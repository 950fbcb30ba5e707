"""Builds the registrations of `register_api_resources`, checks them, and fills the server's table of endpoints."""

import inspect
from collections.abc import AsyncIterable, Awaitable, Callable, Container, Sequence
from dataclasses import dataclass, replace
from typing import Any

from windlass.api.http.response import Stream
from windlass.api.resources.endpoints import RawResource, RawSubresource, Virtual
from windlass.api.resources.plugin_handlers import PluginHandlers
from windlass.apimachinery.names import validate_dns1123_label
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.subresources import GENERIC, Description
from windlass.apiserver.context import Server
from windlass.apiserver.extensions import Extensions
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.apiserver import Subresource, VirtualResource
from windlass.plugin.isolation.inline import named_kind, translated_kind
from windlass.plugin.loading.reserved import is_reserved, override_warning

SUBRESOURCE_VERBS = ("create", "delete", "get", "update")
RESOURCE_VERBS = (*SUBRESOURCE_VERBS, "list")
TIME_SHARE = 0.9
"""A handler's share of the request timeout. Its own timeout must expire first, because that names the plugin."""
Endpoint = VirtualResource | Subresource


@dataclass(frozen=True, slots=True)
class _Guard:
    extensions: Extensions
    plugin: str
    seconds: float

    async def call[T](self, name: str, call: Callable[[], Awaitable[T]]) -> T:
        return await self.extensions.call(self.plugin, name, call, self.seconds, is_responder=True)

    def stream(self, chunks: AsyncIterable[bytes], content_type: str) -> Stream:
        return self.extensions.stream(self.plugin, chunks, 200, content_type)


class ApiResources:
    """Every path has one owner. Built-in plugins claim theirs first, so a conflict is a third party's failure."""

    def __init__(self, server: Server, extensions: Extensions) -> None:
        self._server = server
        self._extensions = extensions
        self._plugins = server.plugins
        self._owners: dict[str, str] = {}

    def add_all(self) -> None:
        """Serve what the plugins register. Of an invalid registration, nothing is served. Raises PluginError."""
        hook = hookspecs.register_api_resources
        built = self._extensions.build_all(hook)
        for owned in sorted(built, key=lambda owned: self._plugins.records[owned.owner].is_third_party):
            with self._extensions.building(hook, owned.owner):
                for endpoint in self._claimed(owned.owner, owned.value):
                    if isinstance(endpoint, VirtualResource):
                        self._add_resource(owned.owner, endpoint)
                    else:
                        self._add_subresource(owned.owner, endpoint)

    def _claimed(self, plugin: str, endpoints: Sequence[Endpoint]) -> list[Endpoint]:
        """Check a registration's endpoints, and return those that are served."""
        if not isinstance(endpoints, Sequence) or not all(isinstance(item, Endpoint) for item in endpoints):
            raise PluginError(f"build must return a list of VirtualResource and Subresource, not {endpoints!r}")
        owners = dict(self._owners)
        served = []
        for endpoint in endpoints:
            if isinstance(endpoint, VirtualResource) and self._is_overridden(plugin, endpoint.kind):
                continue
            _check(endpoint)
            for claim in _claims(endpoint):
                if claim in owners:
                    raise PluginError(f"{claim} is already served by plugin {owners[claim]}; disable one of the two")
                owners[claim] = plugin
            served.append(self._contained(plugin, endpoint))
        _check_parents(served, owners)
        self._owners = owners
        return served

    def _is_overridden(self, plugin: str, kind: KindDefinition) -> bool:
        """Return whether a built-in yields to a third party's stored kind, which may be the older of the two."""
        scheme = self._server.backend.scheme
        stored = scheme.by_name.get(kind.resource.qualified) or scheme.by_kind(kind.api_version, kind.kind)
        if stored is None:
            return False
        if self._plugins.records[plugin].is_third_party:
            raise PluginError(f"{kind.kind} conflicts with the stored kind {stored.resource.qualified}")
        if not stored.third_party or is_reserved("kinds", kind.kind):
            return False
        name = f"kinds/{stored.kind}"
        self._plugins.records[self._plugins.built[name]].warn(override_warning(name))
        return True

    def _contained(self, plugin: str, endpoint: Endpoint) -> Endpoint:
        """Give a third party's kind what `register_kinds` does: marshmallow's features, and named failures."""
        record = self._plugins.records[plugin]
        if endpoint.kind is None or not record.is_third_party:
            return endpoint
        kind, mistakes = translated_kind(endpoint.kind)
        record.note_mistakes(mistakes)
        return replace(endpoint, kind=named_kind(kind, self._plugins.calls_of(plugin)))

    def _handlers(self, plugin: str, name: str, endpoint: Endpoint) -> dict[str, Any]:
        if isinstance(endpoint, RawResource | RawSubresource):
            return dict(endpoint.handlers)
        guard = _Guard(self._extensions, plugin, self._server.settings.request_timeout_seconds * TIME_SHARE)
        handlers = PluginHandlers(name, endpoint.kind, endpoint.handlers, self._server.backend, guard)
        return dict.fromkeys(endpoint.handlers, handlers.handle)

    def _add_resource(self, plugin: str, resource: VirtualResource) -> None:
        kind = resource.kind
        if kind.verbs is None or not isinstance(resource, RawResource):
            kind = replace(kind, verbs=tuple(sorted(resource.handlers)), subresources=())
        handlers = self._handlers(plugin, kind.resource.qualified, resource)
        self._server.endpoints.virtual[kind.group, kind.version, kind.plural] = Virtual(kind, handlers)

    def _add_subresource(self, plugin: str, subresource: Subresource) -> None:
        endpoints = self._server.endpoints
        parent = subresource.parent
        name = subresource.name
        key = (parent.group, parent.version, parent.plural)
        endpoints.subresources[*key, name] = self._handlers(plugin, f"{parent.qualified}/{name}", subresource)
        if description := _description(subresource):
            endpoints.descriptions.setdefault(key, {})[name] = description


def _description(subresource: Subresource) -> Description | None:
    kind = subresource.kind
    verbs = tuple(sorted(subresource.handlers))
    described = Description(verbs, None if kind is None else (kind.group, kind.version, kind.kind))
    if not isinstance(subresource, RawSubresource):
        return described._replace(body=kind)
    return None if subresource.hidden else subresource.description or described


def _claims(endpoint: Endpoint) -> list[str]:
    """Return what no other endpoint may have, in the words of an error message."""
    if isinstance(endpoint, Subresource):
        return [f"the subresource {endpoint.parent.plural}/{endpoint.name} of {endpoint.parent.api_version}"]
    kind = endpoint.kind
    return [_resource_claim(kind.resource), f"the kind {kind.kind} of {kind.api_version}"]


def _resource_claim(resource: Resource) -> str:
    return f"the resource {resource.plural} of {resource.api_version}"


def _check_parents(endpoints: Sequence[Endpoint], claims: Container[str]) -> None:
    for endpoint in endpoints:
        if isinstance(endpoint, Subresource):
            parent = _resource_claim(endpoint.parent)
            if parent in claims:
                raise PluginError(f"{parent} is not stored, so it cannot have the subresource {endpoint.name}")


def _check(endpoint: Endpoint) -> None:
    if isinstance(endpoint, RawResource | RawSubresource):
        return
    name = _claims(endpoint)[0]
    verbs = set(endpoint.handlers)
    allowed = SUBRESOURCE_VERBS if isinstance(endpoint, Subresource) else RESOURCE_VERBS
    if not verbs or not verbs.issubset(allowed):
        raise PluginError(f"{name} has the verbs {sorted(verbs)}; choose from {', '.join(sorted(allowed))}")
    for verb, handler in endpoint.handlers.items():
        if not inspect.iscoroutinefunction(handler):
            raise PluginError(f"{name}: the handler of {verb} must be `async def`")
    if verbs & {"update", "delete"} and "get" not in verbs:
        raise PluginError(f"{name} needs a handler for get, which returns the old object for admission")
    if verbs & {"create", "update"} and endpoint.kind is None:
        raise PluginError(f"{name} needs a kind, whose schema validates the request body")
    if isinstance(endpoint, Subresource):
        if endpoint.name in GENERIC or validate_dns1123_label(endpoint.name):
            raise PluginError(f"{name} needs a name that is a DNS label, and none of {', '.join(sorted(GENERIC))}")
        if endpoint.parent.qualified == "namespaces":
            raise PluginError(f"{name} cannot be served: its path is that of a resource in the namespace")
