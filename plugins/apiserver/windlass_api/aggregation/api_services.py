"""Checks the availability of aggregated API servers and reports it in each APIService's condition.

Runs in every API server, because each forwards requests according to its own results. It writes only on a change.
"""

import asyncio
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import orjson

from windlass.api.config import ApiConfig
from windlass.api.http.connection import Connection
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import Response, Stream
from windlass.apimachinery.meta import get_condition
from windlass.apimachinery.names import API_SERVER_USER
from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.certificates import Reloader
from windlass.clock import housekeeping, rfc3339
from windlass.errors import ApiError, NotFoundError, UnavailableError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ADMIN_GROUP, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.generic.update import modify
from windlass.registry.options import RequestContext, Target
from windlass.serving.links import StreamAbortedError
from windlass_api.aggregation.aggregation import OPENAPI, Aggregation, Availability, aggregation_of
from windlass_api.aggregation.front_proxy import merged_settings, own_settings
from windlass_api.aggregation.metrics import AvailabilityMetrics
from windlass_api.aggregation.remote import read_resources
from windlass_api.conditions import with_condition
from windlass_api.service_address import ServiceError, address_of
from windlass_kinds.apiregistration.v1 import API_SERVICES, AVAILABLE, GROUP, is_valid_api_service

INTERVAL_SECONDS = 1.0
RECHECK_SECONDS = 30.0
"""How long a successful check is valid. A failed one is repeated in the next pass."""
TIMEOUT_SECONDS = 5.0
MAX_RESPONSE_BYTES = 3 << 20
SETTINGS = ("kube-system", "extension-apiserver-authentication")
AGGREGATOR_USER = UserInfo("system:kube-aggregator", (ADMIN_GROUP,))
APISERVER_USER = UserInfo(API_SERVER_USER, (ADMIN_GROUP,))
LOCAL = Availability("Local", "Local APIServices are always available")
PASSED = "Passed"
FAILED = "FailedDiscoveryCheck"
log = get_logger(__name__)


class _Check(NamedTuple):
    """The result of a check, the spec that was checked, and the time."""

    availability: Availability
    spec: Mapping[str, Any]
    checked_at: float


class ApiServiceController:
    """Reconciles APIServices."""

    def __init__(self, backend: Backend, aggregation: Aggregation, config: ApiConfig) -> None:
        self._backend = backend
        self._aggregation = aggregation
        authorities = (Path(config.agent_ca), Path(config.front_proxy) / "ca.crt")
        self._settings = Reloader(lambda: authorities, partial(own_settings, config.agent_ca, config.front_proxy))
        self._checks: dict[str, _Check] = {}
        self.metrics = AvailabilityMetrics()
        aggregation.check = self._reconcile  # a client that has used a version also expects its condition

    async def run(self) -> None:
        """Reconcile every second until cancelled."""
        while True:
            try:
                await self.once()
            except Exception as error:
                log.warning("apiservice_sync_failed", exc_info=error)
            await housekeeping(self._backend.clock).sleep(INTERVAL_SECONDS)

    async def once(self) -> None:
        """Reconcile all APIServices concurrently."""
        await self._publish_settings()
        listed = self._backend.reader.list(f"{API_SERVICES.plural}.{GROUP}")
        services = {service["metadata"]["name"]: service for service in listed if is_valid_api_service(dict(service))}
        self._checks = {name: check for name, check in self._checks.items() if name in services}
        self.metrics.keep_only(services)
        for outcome in await asyncio.gather(*map(self._reconcile, services.values()), return_exceptions=True):
            if isinstance(outcome, Exception):
                log.warning("apiservice_reconcile_failed", exc_info=outcome)

    async def _publish_settings(self) -> None:
        """Maintain the ConfigMap that aggregated API servers use to authenticate requests."""
        namespace, name = SETTINGS
        present = (self._backend.reader.get("configmaps", namespace, name) or {}).get("data") or {}
        data = merged_settings(self._settings.current, present)
        if data != present:
            metadata = {"name": name, "namespace": namespace}
            settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
            await ensure_object(
                self._backend.store, self._backend.clock, f"core/configmaps/{namespace}/{name}", settings
            )

    async def _reconcile(self, service: Mapping[str, Any]) -> Availability:
        """Check an APIService, update its condition if that has changed, and return the result."""
        spec = service["spec"]
        name = service["metadata"]["name"]
        key = (spec["group"], spec["version"])
        if not spec.get("service"):
            availability = LOCAL
        elif key not in self._aggregation.remote():
            availability = Availability(
                "Local", f"{'/'.join(key)} is served by this API server itself; the Service is not used"
            )
        else:
            availability = await self._check(service)
            self._aggregation.record(key, availability)
        available = availability.reason in (LOCAL.reason, PASSED)
        self.metrics.observe(name, "" if available else availability.reason)
        condition = {
            "type": AVAILABLE,
            "status": str(available),
            "reason": availability.reason,
            "message": availability.message,
        }
        known = get_condition(service, AVAILABLE) or {}
        if any(known.get(field) != value for field, value in condition.items()):
            await self._write(name, condition)
        return availability

    async def _check(self, service: Mapping[str, Any]) -> Availability:
        """Check a server, or return its last successful result if that is recent."""
        spec = service["spec"]
        name = service["metadata"]["name"]
        now = self._backend.clock.monotonic()
        known = self._checks.pop(name, None)
        try:
            address_of(spec["service"], self._backend.reader)
        except ServiceError as error:
            return Availability(error.reason, str(error))
        if known is None or known.spec != spec or now - known.checked_at >= RECHECK_SECONDS:
            known = _Check(await self._discover(service), spec, now)
        if known.availability.reason == PASSED:
            self._checks[name] = known
        return known.availability

    async def _discover(self, service: Mapping[str, Any]) -> Availability:
        """Fetch a server's discovery document."""
        group = service["spec"]["group"]
        version = service["spec"]["version"]
        path = f"/apis/{group}/{version}"
        try:
            resources = read_resources(await self._fetch(service, path), group, version)
        except (ApiError, ValueError) as error:
            return Availability(FAILED, f"failing or missing response from {path}: {error}")
        return Availability(PASSED, "all checks passed", resources, await self._schemas(service, path))

    async def _schemas(self, service: Mapping[str, Any], path: str) -> str:
        """Return the URL of the server's OpenAPI document, or '' if it has none."""
        try:
            listed = orjson.loads(await self._fetch(service, OPENAPI))["paths"]
            url = str(listed[path[1:]]["serverRelativeURL"])
        except (ApiError, ValueError, KeyError, TypeError) as error:
            log.debug("no_schemas_of_aggregated_api", path=path, error=str(error))
            return ""
        return url if url.startswith(f"{OPENAPI}{path}") else ""

    async def _fetch(self, service: Mapping[str, Any], path: str) -> bytes:
        """Fetch a document from an APIService's server through the aggregation proxy. Raises ApiError."""
        headers = [(b"accept", b"application/json"), (b"accept-encoding", b"identity")]
        scope = {"type": "http", "method": "GET", "path": path, "query_string": b"", "headers": headers}
        no_client: asyncio.Queue[Any] = asyncio.Queue()
        request = ApiRequest(scope, Connection(no_client.get, no_client.put, 0))
        request.context.user = AGGREGATOR_USER
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                return await _read(await self._aggregation.forward(service, request))
        except TimeoutError:
            raise UnavailableError(f"no response within {TIMEOUT_SECONDS:g} s") from None

    async def _write(self, name: str, condition: Mapping[str, str]) -> None:
        """Write the condition, unless the APIService has been deleted."""
        transform = partial(with_condition, condition, rfc3339(self._backend.clock.now()))
        context = RequestContext(APISERVER_USER, manager="kube-apiserver")
        try:
            await modify(self._backend, context, Target(API_SERVICES, "", name, "status"), transform)
        except NotFoundError:
            log.debug("apiservice_deleted", name=name)


async def _read(response: Response) -> bytes:
    """Return the body of a response. Raises 503 if it is an error, too long or truncated."""
    body = bytearray()

    async def take(chunk: bytes) -> None:
        body.extend(chunk)
        if len(body) > MAX_RESPONSE_BYTES:
            raise UnavailableError(f"the response is longer than {MAX_RESPONSE_BYTES} bytes")

    try:
        if response.status != 200 or not isinstance(response, Stream):
            raise UnavailableError(f"the response has status {response.status}")
        await response.run(take)
    except StreamAbortedError as error:
        raise UnavailableError(f"the response is truncated: {error}") from error
    finally:
        if isinstance(response, Stream) and response.close is not None:
            await response.close()
    return bytes(body)


def build(server: Server) -> ApiServiceController:
    """Return the controller."""
    controller = ApiServiceController(server.own_backend, aggregation_of(server), server.settings)
    server.metrics.register(controller.metrics)
    return controller
