"""Performs each operation that the extension relies on, before a zone's provider gets a real name.

The trial writes only at and below a random name, and only addresses and names that are reserved for documentation.
The name is in the status before the first write, so the next leader finds what an interrupted trial has left.
"""

import hashlib
import json
import secrets
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.client import Client
from windlass_dns.ownership import describe, marker_for
from windlass_dns.provider import ProviderError, Record
from windlass_dns.session import Session
from windlass_dns.surroundings import find_delegation
from windlass_dns.zones import change_status, domain_of

SETTINGS = ("provider", "options", "secretName", "ttlSeconds", "trialDomain")
OWNER = "00000000-0000-0000-0000-000000000000"
WRITE_HINT = (
    "Check that the credentials may change A, AAAA, CNAME and TXT records, and that the provider accepts "
    "spec.ttlSeconds. If they are limited to a part of the zone, set spec.trialDomain to it. "
    "Otherwise use another provider"
)
PROVIDER_HINT = "The provider cannot be used: set spec.provider or spec.options to another one"


class _Step(NamedTuple):
    """A change of one name."""

    purpose: str
    remove: Collection[Record] = ()
    add: Collection[Record] = ()


def digest_of(zone: ObjView, secret_version: str) -> str:
    """Return what identifies the settings on which a trial's result depends."""
    settings = [secret_version, *(zone["spec"].get(field) for field in SETTINGS)]
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()[:16]


def trial_of(zone: ObjView) -> Obj:
    """Return a zone's `status.trial`."""
    return dict(zone.get("status", {}).get("trial") or {})


class Trial:
    """One zone's trial. Its methods raise ProviderError and ApiError."""

    def __init__(self, client: Client, session: Session, zone: ObjView) -> None:
        self._client = client
        self._session = session
        self._domain = domain_of(zone)
        self._parent = zone["spec"].get("trialDomain") or self._domain
        self._stored = trial_of(zone)

    async def run(self, digest: str) -> None:
        """Try the provider, remove the records, and record a success under the settings' digest."""
        await self._session.read(self._domain)
        await self.clean_up()
        # The label stays, so that a provider that hides what it has written does not fill the zone.
        label = self._stored.get("name", "").partition(".")[0] or f"windlass-trial-{secrets.token_hex(4)}"
        name = f"{label}.{self._parent}"
        delegation = await find_delegation(self._session, name, self._domain)
        if delegation:
            raise ProviderError(f"{delegation}: set spec.trialDomain to another name")
        await self._store(name=name, hasRecords=True)
        try:
            await self._perform(name)
        except ProviderError as error:
            if not error.retry_after_seconds:
                with suppress(ProviderError):  # the next attempt begins with it
                    await self.clean_up()
            raise
        await self._store(name=name, passed=digest)

    async def clean_up(self) -> None:
        """Remove what an unfinished trial has left."""
        if not self._stored.get("hasRecords"):
            return
        written = {record for step in _steps(self._stored["name"]) for record in step.add}
        for name in sorted({record.name for record in written}):
            await self._session.change(remove=written & await self._session.read(name))
        await self._store(name=self._stored["name"])

    async def _perform(self, name: str) -> None:
        present: set[Record] = set()
        for step in _steps(name):
            changed = min([*step.remove, *step.add]).name
            present = present.difference(step.remove).union(step.add)
            try:
                found = await self._session.change(remove=step.remove, add=step.add)
            except ProviderError as error:
                message = f"the trial could not {step.purpose}: {error}"
                seconds = error.retry_after_seconds
                raise ProviderError(
                    message if seconds else f"{message}. {WRITE_HINT}", retry_after_seconds=seconds
                ) from None
            _compare(step.purpose, changed, found, present)
            if changed.startswith("*.") and step.add:
                covered = f"www.{name}"
                _compare("tell a wildcard from its hosts", covered, await self._session.read(covered), present)

    async def _store(self, **trial: object) -> None:
        await change_status(self._client, self._domain, partial(_set_trial, trial))
        self._stored = trial


def _set_trial(trial: Obj, status: Obj) -> None:
    status["trial"] = trial


def _compare(purpose: str, name: str, found: Collection[Record], present: Collection[Record]) -> None:
    expected = {record for record in present if record.name == name}
    if set(found) != expected:
        listed = f"{name} has {describe(found)[:200] or 'nothing'} instead of {describe(expected) or 'nothing'}"
        raise ProviderError(f"the trial could not {purpose}: {listed}. {PROVIDER_HINT}")


def _steps(name: str) -> Iterator[_Step]:
    """Yield steps that remove all that they add."""
    first = Record(name, "A", "192.0.2.1")
    second = Record(name, "A", "192.0.2.10")
    ipv6 = Record(name, "AAAA", "2001:db8::1")
    alias = Record(name, "CNAME", "example.net")
    wildcard = Record(f"*.{name}", "A", first.value)
    marker = marker_for(first, OWNER)
    # A digest in base64url, as in a challenge.
    text = marker._replace(value="-LoqXcYV8q5ONbJQxbmR7SCTNo3tiAXDfowyjxAjEu_")
    yield _Step("add a text", add=[marker])
    yield _Step("add a text beside another", add=[text])
    yield _Step("add an A record", add=[first])
    yield _Step("add an A record beside another", add=[second])
    yield _Step("add an AAAA record", add=[ipv6])
    yield _Step("remove one of several addresses", remove=[first])
    yield _Step("replace addresses with a CNAME", remove=[second, ipv6], add=[alias])
    yield _Step("remove a CNAME", remove=[alias])
    yield _Step("add a wildcard", add=[wildcard])
    yield _Step("remove a wildcard", remove=[wildcard])
    yield _Step("remove one of several texts", remove=[marker])
    yield _Step("remove the last text", remove=[text])
