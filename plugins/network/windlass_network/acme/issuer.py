"""Keep the certificate in one Secret valid: order it when it is due, store it, and back off after a failure."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING

from windlass import AlreadyExistsError, ApiError, NotFoundError, Obj, ObjView
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.client import split_key
from windlass.clock import rfc3339
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_network.acme import secrets
from windlass_network.acme.authority import Authority, OrderError, new_key, thumbprint_of
from windlass_network.acme.history import NAMESPACE, WEEK, History, from_config_map, name_of, to_config_map
from windlass_network.acme.renewal import RenewalAdvice
from windlass_network.acme.self_check import SelfCheck
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.challenges import ACME_ACCOUNT
from windlass_network.ingress.model import Certificate

if TYPE_CHECKING:
    from windlass_network.acme.solvers import Solvers

MAX_ERROR_CHARS = 700
"""Leaves space in an event's 1024 characters for the time of the next attempt."""


@dataclass(frozen=True, slots=True)
class Request:
    """A certificate that Ingresses request and may have. `holders` is `UID/HOST` for each Ingress and host.

    `solvers` has the name of the solver for each host that is validated with DNS-01.
    """

    secret: str
    hosts: tuple[str, ...]
    holders: frozenset[str]
    ingresses: list[ObjView] = field(compare=False)
    solvers: Mapping[str, str] = field(default_factory=dict, compare=False)


class Issuer:
    """Reads Secrets and histories from the API server, because a stale cache would cause a second order."""

    def __init__(self, context: ControllerContext, solvers: Solvers | None) -> None:
        self._client = context.client
        self._recorder = context.recorder
        self._clock = context.clock
        self._authority = Authority(**context.config)
        self._self_check = SelfCheck(context.client, context.clock)
        self._solvers = solvers
        self._advice = RenewalAdvice(self._authority, context.clock)
        self._unstored: dict[str, tuple[Request, Certificate]] = {}
        """Certificates whose Secrets could not be written. The next attempt stores them instead of ordering again."""

    async def next_attempt(self, request: Request) -> datetime | None:
        """Return when to order a certificate, or None if never. Report what delays an order that is due."""
        history = await self._read_history(request)
        secret = await self._find_secret(request.secret)
        if secret is not None and not secrets.is_owned(secret):
            secret = await self._reclaim(request, secret, history)
            if secret is None:
                return None
        renewal = secret and await self._renewal_time(request, secret, history)
        if renewal and renewal > self._clock.now():
            return renewal
        due = history.due(self._clock.now())
        if due > self._clock.now():
            self._report_failure(request, history)
        return due

    async def _reclaim(self, request: Request, secret: Obj, history: History) -> Obj | None:
        """Restore the label of a Secret that still has the certificate that was issued. Report any other one."""
        if secrets.fingerprint(secret) == history.fingerprint:
            namespace, name = split_key(request.secret)
            patch = secrets.ownership_patch(secret, self._authority.directory)
            return await self._client.patch(SECRETS, name, patch, namespace)
        message = (
            f"Secret {request.secret} was not created for automatic certificates and is left as it is: "
            "delete it, or choose another secretName"
        )
        self._report(request, "Warning", "CertificateSkipped", message)
        return None

    async def _renewal_time(self, request: Request, secret: Obj, history: History) -> datetime | None:
        """Return when to renew a certificate, which the CA may bring forward; None if it cannot be used."""
        renewal = secrets.renewal_time(secret, request.hosts, self._authority.directory)
        if renewal is None or renewal <= self._clock.now():
            return renewal
        fingerprint = secrets.fingerprint(secret)
        if history.fingerprint != fingerprint:  # a new certificate, or a history that was stored without one
            keep_until = max(history.keep_until, renewal + WEEK)
            await self._write_history(request, replace(history, fingerprint=fingerprint, keep_until=keep_until))
        suggested = await self._advice.suggested_time(request.secret, read_certificate(secret).chain)
        return min(renewal, suggested or renewal)

    async def is_ready(self, request: Request) -> bool:
        """Return whether to order now: the ingress responds to the challenges, or has had enough time to."""
        thumbprint = await self._ensure_account()
        http_hosts = [host for host in request.hosts if host not in request.solvers]
        obstacle = await self._self_check.find_obstacle(http_hosts, thumbprint) if http_hosts else None
        if obstacle is not None:
            if self._self_check.start_waiting(request.secret, request.hosts):
                message = f"the order for Secret {request.secret} waits for a test challenge: {obstacle.reason}"
                self._report(request, "Normal", "CertificatePending", message)
            if self._self_check.waited_seconds(request.secret) < obstacle.timeout_seconds:
                return False
            message = f"Secret {request.secret} is ordered although a test challenge failed: {obstacle.reason}"
            self._report(request, "Warning", "SelfCheckFailed", message)
        self._self_check.stop_waiting(request.secret)
        return True

    def postpone(self, secret: str) -> None:
        """Note that no order is due, so that the next one waits for the ingress again."""
        self._self_check.stop_waiting(secret)

    def forget(self, secret: str) -> None:
        """Drop the state of a Secret that no Ingress requests."""
        self._self_check.stop_waiting(secret)
        self._advice.forget(secret)

    async def _ensure_account(self) -> str:
        """Create the account key, unless it exists, and return its thumbprint. The CA is not contacted."""
        account = await self._find_secret(ACME_ACCOUNT)
        if account is None:
            key = new_key()
            with suppress(AlreadyExistsError):
                await self._client.create(SECRETS, secrets.account_secret(key, thumbprint_of(key)))
            account = await self._find_secret(ACME_ACCOUNT)
        return secrets.account_thumbprint(account or {})

    async def attempt(self, request: Request) -> None:
        """Order and store a certificate, and record the outcome in the history."""
        history = await self._read_history(request)
        # The attempt is recorded first, so that a manager that keeps crashing backs off too.
        await self._write_history(request, history.failed(self._clock.now(), "the last attempt was interrupted"))
        try:
            renewal = await self._issue(request)
        except OrderError as error:
            history = history.failed(self._clock.now(), str(error)[:MAX_ERROR_CHARS], error.retry_after)
        else:
            history = history.issued(self._clock.now(), renewal, request.holders)
            message = f"Secret {request.secret} has a new certificate for {', '.join(request.hosts)}"
            self._report(request, "Normal", "CertificateIssued", f"{message}; renewal is due at {rfc3339(renewal)}")
        await self._write_history(request, history)

    async def _issue(self, request: Request) -> datetime:
        """Return when the new certificate is to be renewed. Raises OrderError."""
        earlier, certificate = self._unstored.pop(request.secret, (None, None))
        if certificate is None or earlier != request:
            account = secrets.account_key(await self._find_secret(ACME_ACCOUNT) or {})
            certificate = await self._order(request, account)
        try:
            secret = await self._store(request.secret, certificate)
        except ApiError as error:
            self._unstored[request.secret] = request, certificate
            raise OrderError(f"the certificate was issued, but the Secret cannot be written: {error}") from error
        renewal = secrets.renewal_time(secret, request.hosts, self._authority.directory)
        if renewal is None or renewal <= self._clock.now():
            raise OrderError("the new certificate lacks a host or is already due for renewal; check the clock")
        self._advice.note_issued(request.secret, read_certificate(secret).chain)
        return renewal

    async def _order(self, request: Request, account: bytes) -> Certificate:
        if self._solvers is None or not request.solvers:
            return await in_own_thread(self._authority.order, account, request.hosts)
        pending = await in_own_thread(self._authority.begin, account, request.hosts, frozenset(request.solvers))
        values = pending.dns_values()
        if values:
            message = f"the order for Secret {request.secret} waits for the DNS challenges of {', '.join(values)}"
            self._report(request, "Normal", "CertificatePending", message)
        warn = partial(self._report, request, "Warning", "ChallengeNotRemoved")
        async with self._solvers.presenting(values, request.solvers, warn):
            return await in_own_thread(self._authority.finish, pending)

    async def _store(self, key: str, certificate: Certificate) -> Obj:
        previous = await self._find_secret(key)
        if previous is not None and not secrets.is_owned(previous):
            raise OrderError("another Secret of this name was created during the order")
        secret = secrets.tls_secret(key, certificate, self._authority.directory, previous)
        return await (self._client.update if previous else self._client.create)(SECRETS, secret)

    async def _find_secret(self, key: str) -> Obj | None:
        namespace, name = split_key(key)
        try:
            return await self._client.get(SECRETS, name, namespace)
        except NotFoundError:
            return None

    def _history_name(self, request: Request) -> str:
        """Return a name that changes with the configuration and the hosts, so that a correction is tried at once."""
        return name_of(*self._authority.identity, request.secret, *request.hosts)

    async def _read_history(self, request: Request) -> History:
        try:
            return from_config_map(await self._client.get(CONFIGMAPS, self._history_name(request), NAMESPACE))
        except NotFoundError:
            return History(request.secret)

    async def _write_history(self, request: Request, history: History) -> None:
        await self._client.apply(
            CONFIGMAPS, to_config_map(self._history_name(request), history), field_manager="windlass-acme"
        )

    def _report_failure(self, request: Request, history: History) -> None:
        message = (
            f"no new certificate for Secret {request.secret}: {history.error}. The next attempt is at "
            f"{rfc3339(history.next_attempt)}, or when ConfigMap {NAMESPACE}/{self._history_name(request)} is deleted"
        )
        self._report(request, "Warning", "CertificateFailed", message)

    def _report(self, request: Request, event_type: str, reason: str, message: str) -> None:
        for ingress in request.ingresses:
            self._recorder.event(ingress, event_type, reason, message)
