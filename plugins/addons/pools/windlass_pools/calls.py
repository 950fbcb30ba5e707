"""Calls a pool's provider in threads, with its current settings and credentials."""

import asyncio
import base64
import copy
from collections.abc import Callable, Mapping, Sequence

from windlass import NotFoundError, ObjView, WindlassError
from windlass.aio import contained
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass_pools.names import SECRET_NAMESPACE
from windlass_pools.provider import Provider, ProviderContext, ProviderRegistration

Registrations = Callable[[], Sequence[ProviderRegistration]]
UNUSABLE = "spec.provider cannot be used: "
"""Begins the error of a provider that was never called, because its name, settings or Secret are wrong."""
MAX_ERROR_LENGTH = 500
MIN_SECRET_LENGTH = 6
"""A shorter value is no credential, and hiding it would garble the message."""


class ProviderError(WindlassError):
    """A provider could not be built, or its method has failed. The text has no credentials."""


class ProviderCalls:
    """Keeps the provider of one pool until its settings or credentials change."""

    def __init__(self, client: Client, registrations: Registrations) -> None:
        self._client = client
        self._registrations = registrations
        self._built: tuple[ProviderContext, Provider] | None = None

    async def call[T](self, pool: ObjView, cluster: str, method: Callable[[Provider], T], hidden: str = "") -> T:
        """Return `method(provider)`. Raises WindlassError, whose text lacks the credentials and `hidden`."""
        spec = pool["spec"]["provider"]
        credentials = await self._read_credentials(spec.get("secretName", ""))
        settings = copy.deepcopy(spec.get("settings") or {})
        context = ProviderContext(
            cluster=cluster, pool=pool["metadata"]["name"], settings=settings, credentials=credentials
        )

        def work() -> T:
            prefix = UNUSABLE
            try:
                with contained():
                    provider = self._provider(spec["name"], context)
                    prefix = ""
                    return method(provider)
            except Exception as error:  # noqa: BLE001 - a provider may raise anything
                raise ProviderError(prefix + _describe(error, [hidden, *credentials.values()])) from None

        return await asyncio.to_thread(work)

    def _provider(self, name: str, context: ProviderContext) -> Provider:
        built = self._built
        if built is not None and built[0] == context:
            return built[1]
        installed = self._registrations()
        matching = [registration for registration in installed if registration.name == name]
        if not matching:
            names = ", ".join(sorted(registration.name for registration in installed)) or "none"
            raise ProviderError(f'no provider is named "{name}"; the installed ones are: {names}')
        if len(matching) > 1:
            raise ProviderError(f'several plugins have a provider named "{name}"; block all but one')
        provider = matching[0].build(context)
        self._built = context, provider
        return provider

    async def _read_credentials(self, name: str) -> Mapping[str, str]:
        if not name:
            return {}
        try:
            secret = await self._client.get(SECRETS, name, SECRET_NAMESPACE)
        except NotFoundError:
            raise ProviderError(f"{UNUSABLE}the Secret {SECRET_NAMESPACE}/{name} does not exist") from None
        data = secret.get("data") or {}
        return {key: base64.b64decode(value).decode(errors="surrogateescape") for key, value in data.items()}


def listed_names(provider: Provider) -> frozenset[str]:
    """Call `list`, and check its result. A wrong one must not pass for an empty pool."""
    result: object = provider.list()
    if result is None or isinstance(result, str | bytes):
        raise ProviderError(f"`list` must return the machines' names, not {type(result).__name__}")
    names = list(result)  # type: ignore[call-overload]
    if not all(isinstance(name, str) for name in names):
        raise ProviderError("`list` must return each machine's name as a string")
    return frozenset(names)


def _describe(error: Exception, secrets: Sequence[str]) -> str:
    text = str(error) if isinstance(error, WindlassError) else f"{type(error).__name__}: {error}"
    for secret in secrets:
        if len(secret.strip()) >= MIN_SECRET_LENGTH:
            text = text.replace(secret.strip(), "[hidden]")
    line = " ".join(text.split())[:MAX_ERROR_LENGTH]
    return line.encode(errors="replace").decode()
