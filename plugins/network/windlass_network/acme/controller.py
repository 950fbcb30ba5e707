"""Watch Ingresses, and have the issuer keep the certificates that they request."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from windlass import ApiError, NotFoundError, Obj, ObjView
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import CONFIGMAPS, INGRESSCLASSES, INGRESSES, SECRETS
from windlass.client import KeyedLoop, own_key, split_key
from windlass.clock import gaps_of, seconds_in_gaps
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_network.acme.authority import SolverError, UndecidedError
from windlass_network.acme.history import LABEL, NAMESPACE, from_config_map
from windlass_network.acme.issuer import Issuer, Request
from windlass_network.acme.plan import (
    REPEAT_SECONDS,
    annotation_errors,
    annotation_of,
    claimed_hosts,
    find_blocking_ingress,
    find_conflicting_ingress,
    is_wildcard,
    patterns_of,
    requested,
    without_covered,
)
from windlass_network.ingress.model import served_by_us

if TYPE_CHECKING:
    from windlass_network.acme.solvers import Solvers

NAME = "windlass-acme"
CONCURRENT_ORDERS = 4
SELF_CHECK_SECONDS = 2.0
UNDECIDED_SECONDS = 120.0
"""How long an order waits for a solver before a warning. If the solver fails, the order then uses HTTP-01 if it can."""
SOLVER_POLL_SECONDS = 10.0


class AcmeController:
    """Its loops order certificates, report errors in Ingresses, delete old histories and offer wildcards again."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._recorder = context.recorder
        self._clock = context.clock
        self._solvers = _load_solvers(context)
        self._issuer = Issuer(context, self._solvers)
        self._undecided_since: dict[str, float] = {}
        self._warned_at: dict[str, float] = {}
        self._declined: dict[str, list[str]] = {}
        """For each Secret, the wildcards that no solver has accepted."""
        informer = context.informers.informer
        self._ingresses = informer(INGRESSES)
        self._classes = informer(INGRESSCLASSES)
        self._histories = informer(CONFIGMAPS, namespace=NAMESPACE, label_selector=LABEL)
        self._ingresses.add_index("acme-secret", lambda ingress: list(requested(ingress)))
        self._ingresses.add_index("acme-requested", _requested_patterns)
        self._ingresses.add_index("acme-claimed", lambda ingress: list(claimed_hosts(ingress)))
        if self._solvers:
            self._ingresses.add_index("acme-wildcard", _requested_wildcards)
            self._ingresses.add_index("acme-covered", _covering_wildcards)
        self._histories.add_index("acme-holder", lambda obj: list(from_config_map(obj).holders))

        self._orders = KeyedLoop(NAME, context.clock, workers=CONCURRENT_ORDERS)
        self._orders.feed(self._ingresses, self._secrets_affected_by)
        self._orders.feed(self._classes, lambda _: self._ingresses.index_values("acme-secret"))
        self._orders.feed(informer(SECRETS, metadata_only=True), own_key)
        self._orders.feed(self._histories, lambda obj: [from_config_map(obj).secret])
        self._checks = KeyedLoop(f"{NAME}-checks", context.clock, workers=1)
        self._checks.feed(self._ingresses, own_key)
        self._checks.feed(self._classes, lambda _: map(key_of, self._ingresses.list()))
        self._expiry = KeyedLoop(f"{NAME}-expiry", context.clock, workers=1)
        self._expiry.feed(self._histories, own_key)
        self._offers = KeyedLoop(f"{NAME}-wildcards", context.clock, workers=1)

    async def run(self) -> None:
        """Run the loops until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._orders.run(self._reconcile))
            group.create_task(self._checks.run(self._check))
            group.create_task(self._expiry.run(self._expire))
            if self._solvers:
                group.create_task(self._offers.run(self._offer_again))

    def _secrets_affected_by(self, ingress: Obj) -> Iterator[str]:
        yield from requested(ingress)
        for host in claimed_hosts(ingress):
            for other in self._ingresses.by_index("acme-requested", host):
                yield from requested(other)
        for wildcard in _covering_wildcards(ingress) if self._solvers else ():
            for other in self._ingresses.by_index("acme-wildcard", wildcard):
                yield from requested(other)

    async def _reconcile(self, secret: str) -> float | None:
        wanted = self._request(secret)
        try:
            request = await self._with_solvers(wanted)
        except UndecidedError as error:
            seconds = self._wait_for_solver(wanted, error)
            if seconds:
                return seconds
            request = wanted
        if not request.hosts:
            self._issuer.forget(secret)
            return REPEAT_SECONDS if request.ingresses else None
        try:
            return await self._order_if_due(request, wanted)
        except ApiError as error:
            self._report(request, "Warning", "CertificateFailed", f"Secret {secret}: {error}")
            raise

    async def _with_solvers(self, wanted: Request) -> Request:
        """Return a request with its solvers, and only the hosts to order. Raises UndecidedError."""
        if self._solvers is None:
            return wanted
        secret = wanted.secret
        self._declined.pop(secret, None)
        solvers = await self._solvers.assign(split_key(secret)[0], wanted.hosts)
        self._undecided_since.pop(secret, None)
        self._warned_at.pop(secret, None)
        declined = [host for host in wanted.hosts if is_wildcard(host) and host not in solvers]
        if declined:
            self._declined[secret] = declined
            self._offers.queue.add_after(secret, SOLVER_POLL_SECONDS)
        for host in declined:
            message = (
                f"host {host} gets no certificate: a wildcard needs DNS-01, and no plugin accepts it for this "
                "namespace. windlass-dns needs a DNSZone that lists the namespace in wildcardNamespaces"
            )
            self._report(wanted, "Warning", "CertificateSkipped", message)
        hosts = without_covered([host for host in wanted.hosts if host not in declined])
        solvers = {host: name for host, name in solvers.items() if host in hosts}
        holders = frozenset(holder for holder in wanted.holders if holder.partition("/")[2] not in declined)
        return replace(wanted, hosts=hosts, holders=holders, solvers=solvers)

    def _wait_for_solver(self, wanted: Request, reason: UndecidedError) -> float:
        """Report that a solver has not decided. Return when to call it again, or 0 to use HTTP-01."""
        now = self._clock.monotonic()
        message = f"the order for Secret {wanted.secret} waits: {reason}"
        if wanted.secret not in self._undecided_since:
            self._undecided_since[wanted.secret] = now
            self._report(wanted, "Normal", "CertificatePending", message)
        if now - self._undecided_since[wanted.secret] < UNDECIDED_SECONDS:
            return SELF_CHECK_SECONDS
        if isinstance(reason, SolverError) and not any(map(is_wildcard, wanted.hosts)):
            self._report(wanted, "Warning", "SolverSkipped", f"Secret {wanted.secret} uses HTTP-01, because {reason}")
            return 0.0
        warned_at = self._warned_at.get(wanted.secret)
        if warned_at is None or now - warned_at >= REPEAT_SECONDS:
            self._warned_at[wanted.secret] = now
            self._report(wanted, "Warning", "CertificateFailed", message)
        return SOLVER_POLL_SECONDS

    async def _offer_again(self, secret: str) -> float | None:
        """Reconcile a Secret once a solver accepts one of its declined wildcards. Solvers do not notify of that."""
        if self._solvers is None or secret not in self._declined:
            return None
        with suppress(UndecidedError):
            if await self._solvers.assign(split_key(secret)[0], self._declined[secret]):
                self._orders.queue.add(secret)
        return SOLVER_POLL_SECONDS

    def _report(self, request: Request, event_type: str, reason: str, message: str) -> None:
        for ingress in request.ingresses:
            self._recorder.event(ingress, event_type, reason, message)

    async def _order_if_due(self, request: Request, wanted: Request) -> float:
        due = await self._issuer.next_attempt(request)
        seconds = (due - self._clock.now()).total_seconds() if due else REPEAT_SECONDS
        if seconds > 0:
            self._issuer.postpone(request.secret)
            return min(seconds, REPEAT_SECONDS)
        if not await self._issuer.is_ready(request):
            return SELF_CHECK_SECONDS
        if self._request(request.secret) == wanted:
            await self._issuer.attempt(request)
        return 0.0

    def _request(self, secret: str) -> Request:
        """Return what all Ingresses that name a Secret request together, without the hosts of other namespaces."""
        ingresses = served_by_us(self._ingresses.by_index("acme-secret", secret), self._classes.list())
        granted = [
            (ingress, host)
            for ingress in ingresses
            for host in requested(ingress)[secret]
            if (self._solvers or not is_wildcard(host)) and self._check_host(ingress, host)
        ]
        hosts = tuple(sorted({host for _, host in granted}))
        return Request(secret, hosts, frozenset(_holder(ingress, host) for ingress, host in granted), ingresses)

    def _check_host(self, ingress: ObjView, host: str) -> bool:
        """Return whether an Ingress may have a certificate for a host, and warn if not."""
        claimants = [
            claimant for name in patterns_of(host) for claimant in self._ingresses.by_index("acme-claimed", name)
        ]
        is_holder = bool(self._histories.count("acme-holder", _holder(ingress, host)))
        conflicting = find_blocking_ingress(ingress, host, claimants, is_holder=is_holder)
        if is_wildcard(host) and not conflicting and not is_holder:
            conflicting = find_conflicting_ingress(ingress, self._ingresses.by_index("acme-covered", host))
        if conflicting:
            message = f"host {host} gets no certificate, because Ingress {conflicting} of another namespace serves it"
            self._recorder.event(ingress, "Warning", "CertificateSkipped", message)
        return not conflicting

    async def _check(self, key: str) -> float | None:
        ingress = self._ingresses.get(*split_key(key))
        if ingress is None or annotation_of(ingress) == "false" or ingress["metadata"].get("deletionTimestamp"):
            return None
        is_served = bool(served_by_us([ingress], self._classes.list()))
        found = list(annotation_errors(ingress, is_served=is_served, has_solvers=bool(self._solvers)))
        for message in found:
            self._recorder.event(ingress, "Warning", "CertificateSkipped", message)
        return REPEAT_SECONDS if found else None

    async def _expire(self, key: str) -> float | None:
        namespace, name = split_key(key)
        stored = self._histories.get(namespace, name)
        if stored is None:
            return None
        history = from_config_map(stored)
        skipped = seconds_in_gaps(gaps_of(self._clock), history.last_attempt.timestamp())
        seconds = (history.keep_until - self._clock.now()).total_seconds() + skipped
        if seconds > 0:
            return seconds
        with suppress(NotFoundError):
            await self._client.delete(
                CONFIGMAPS, name, namespace, resource_version=stored["metadata"]["resourceVersion"]
            )
        return None


def _load_solvers(context: ControllerContext) -> Solvers | None:
    if not context.challenge_solvers:
        return None
    from windlass_network.acme.solvers import Solvers  # noqa: PLC0415 - most clusters have none

    return Solvers(context.challenge_solvers, context.clock)


def _requested_patterns(ingress: ObjView) -> list[str]:
    return list({name for hosts in requested(ingress).values() for host in hosts for name in patterns_of(host)})


def _requested_wildcards(ingress: ObjView) -> list[str]:
    return list({host for hosts in requested(ingress).values() for host in hosts if is_wildcard(host)})


def _covering_wildcards(ingress: ObjView) -> list[str]:
    return list({patterns_of(host)[1] for host in claimed_hosts(ingress) if not is_wildcard(host)})


def _holder(ingress: ObjView, host: str) -> str:
    return f"{ingress['metadata']['uid']}/{host}"
