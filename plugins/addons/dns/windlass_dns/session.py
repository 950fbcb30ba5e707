"""Calls to a zone's provider: in a thread, with a timeout, checked, and without credentials in their errors."""

import asyncio
import base64
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from urllib.parse import quote, quote_plus

from windlass import Clock, DriverRegistration, NotFoundError, ObjView
from windlass.aio import contained, within
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass_dns.addresses import normalized
from windlass_dns.names import SECRET_NAMESPACE
from windlass_dns.ownership import describe
from windlass_dns.provider import DnsProvider, ProviderError, Record, Zone
from windlass_dns.zones import domain_of

CALL_SECONDS = 120.0
MAX_RETRY_AFTER_SECONDS = 3600.0
MAX_ERROR_CHARS = 400
MIN_SECRET_CHARS = 4
Registrations = Callable[[], Iterable[Sequence[DriverRegistration]]]
"""The hook `register_dns_providers`."""


class Session:
    """One zone's provider, which is built by the first call. Its methods raise only ProviderError."""

    def __init__(self, zone: ObjView, client: Client, clock: Clock, registrations: Registrations) -> None:
        self._zone = zone
        self._client = client
        self._clock = clock
        self._registrations = registrations
        self._provider: DnsProvider | None = None
        self._credentials: dict[str, str] = {}

    async def read(self, name: str) -> set[Record]:
        """Return the records of exactly one name."""
        provider = await self._connect()
        records = await self._call(lambda: {normalized(record) for record in provider.list_records(name)})
        return {record for record in records if record.name == name}

    async def change(self, *, remove: Collection[Record] = (), add: Collection[Record] = ()) -> set[Record]:
        """Change records of one name, and return those that it then has. Without a change, return none.

        The result is checked: BIND, for one, silently drops a conflicting CNAME.
        """
        if not remove and not add:
            return set()
        provider = await self._connect()
        await self._call(lambda: provider.change_records(sorted(remove), sorted(add)))
        name = min([*remove, *add]).name
        found = await self.read(name)
        if not found.issuperset(add):
            missing = describe(set(add) - found)
            raise ProviderError(f"the provider accepted {missing} for {name}, but does not list it")
        if not found.isdisjoint(remove):
            raise ProviderError(f"the provider still lists {describe(found.intersection(remove))} for {name}")
        return found

    async def close(self) -> None:
        """Let the provider release what it has opened."""
        close = getattr(self._provider, "close", None)
        if close is not None:
            with suppress(ProviderError):
                await self._call(close)

    async def _connect(self) -> DnsProvider:
        if self._provider is None:
            spec = self._zone["spec"]
            self._credentials = await self._read_secret()
            zone = Zone(domain_of(self._zone), {**spec.get("options", {}), **self._credentials}, spec["ttlSeconds"])
            self._provider = await self._call(lambda: self._build(zone))
        return self._provider

    def _build(self, zone: Zone) -> DnsProvider:
        name = self._zone["spec"]["provider"]
        known = [registration for result in self._registrations() for registration in result]
        found = [registration for registration in known if registration.name == name]
        if not found:
            names = ", ".join(sorted(registration.name for registration in known))
            raise ProviderError(
                f"no plugin has the provider {name}: install one, or set spec.provider to one of {names}"
            )
        if len(found) > 1:
            raise ProviderError(f"several plugins have a provider {name}: uninstall all but one")
        provider: DnsProvider = found[0].build(zone)
        return provider

    async def _read_secret(self) -> dict[str, str]:
        name = self._zone["spec"].get("secretName")
        if not name:
            return {}
        try:
            data = (await self._client.get(SECRETS, name, SECRET_NAMESPACE)).get("data") or {}
            return {key: base64.b64decode(value).decode().strip() for key, value in data.items()}
        except NotFoundError:
            raise ProviderError(f"the Secret {SECRET_NAMESPACE}/{name} does not exist") from None
        except ValueError:
            raise ProviderError(f"the Secret {SECRET_NAMESPACE}/{name} has a value that is not UTF-8 text") from None

    async def _call[T](self, work: Callable[[], T]) -> T:
        try:
            return await within(self._clock, CALL_SECONDS, asyncio.to_thread(_contained, work))
        except ProviderError as error:
            text = str(error)
            seconds = min(error.retry_after_seconds, MAX_RETRY_AFTER_SECONDS)
        except Exception as error:  # noqa: BLE001 - a provider may raise anything
            text = f"{type(error).__name__}: {error}"
            seconds = 0.0
        # Outside the handlers, so that no traceback has the original text.
        raise ProviderError(redacted(text, self._credentials.values())[:MAX_ERROR_CHARS], retry_after_seconds=seconds)


def _contained[T](work: Callable[[], T]) -> T:
    with contained():
        return work()


def redacted(text: str, credentials: Iterable[str]) -> str:
    """Return text without credentials, also as they appear in a URL or in quotes."""
    spellings: set[str] = set()
    for value in credentials:
        spellings.update((value, quote(value), quote(value, safe=""), quote_plus(value), repr(value)[1:-1]))
    for spelling in sorted(spellings, key=len, reverse=True):
        if len(spelling) >= MIN_SECRET_CHARS:
            text = text.replace(spelling, "[hidden]")
    return text


class Sessions:
    """Opens the session of any zone."""

    def __init__(self, client: Client, clock: Clock, registrations: Registrations) -> None:
        self._client = client
        self._clock = clock
        self._registrations = registrations

    @asynccontextmanager
    async def open(self, zone: ObjView) -> AsyncIterator[Session]:
        """Yield a session, and close it afterwards."""
        session = Session(zone, self._client, self._clock, self._registrations)
        try:
            yield session
        finally:
            await session.close()
