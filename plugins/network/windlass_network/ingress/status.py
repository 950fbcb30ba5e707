"""Writes the addresses of all running controllers into the status of the Ingresses.

Each controller holds a Lease that names its address, and all of them write the same list: the holders of those Leases.
A Lease expires when it stays unchanged while another controller renews its own several times. So no clocks are
compared, and an outage of the API removes no address.
"""

import asyncio
import hashlib
import ipaddress
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

from windlass import ApiError, Clock, ConflictError, NotFoundError, Obj, ObjView
from windlass.aio import first, wait_event
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import INGRESSCLASSES, INGRESSES, LEASES
from windlass.client import Client, EventRecorder, Informer
from windlass.logs import get_logger
from windlass.objects import annotations_of
from windlass_network.contests import REASON, Contests
from windlass_network.ingress.model import served_by_us

NAMESPACE = "kube-public"
"""Not kube-system, where the right to write Leases would include the manager's."""
LABEL = "windlass.dev/ingress-controller"
"""On the Lease of a running ingress controller."""
PORTS = "windlass.dev/ingress-ports"
"""On that Lease: the controller's ports."""
STANDARD_PORTS = (80, 443)
RENEW_SECONDS = 20
MISSED_RENEWALS = 3
RETRY_SECONDS = 5.0
GIVEN_WAY = (
    "Another ingress controller keeps changing this Ingress's address, so Windlass leaves the status to it, but still "
    "serves the rules. Set ingressClassName, and give each controller a class of its own"
)
log = get_logger(__name__)


def load_balancer_status(leases: Iterable[ObjView]) -> list[Obj]:
    """Return `status.loadBalancer.ingress` for the controllers' Leases. Pure."""
    by_address = {(lease.get("spec") or {}).get("holderIdentity") or "": lease for lease in leases}
    addresses = sorted(by_address.keys() - {""}, key=lambda address: (len(address), address))
    return [{_field_of(address): address} | _ports_of(by_address[address]) for address in addresses]


def _ports_of(lease: ObjView) -> Obj:
    """Return the field `ports`, HTTP first, if they are not the standard ones. Clients need them to build URLs."""
    found = re.fullmatch(r"([0-9]{1,5}):([0-9]{1,5})", annotations_of(lease).get(PORTS, ""))
    ports = tuple(map(int, found.groups())) if found else STANDARD_PORTS
    return {} if ports == STANDARD_PORTS else {"ports": [{"port": port, "protocol": "TCP"} for port in ports]}


def _field_of(address: str) -> str:
    try:
        ipaddress.ip_address(address)
    except ValueError:
        return "hostname"
    return "ip"


class StatusPublisher:
    """Publishes one controller's address, together with those of the others."""

    def __init__(self, client: Client, address: str, clock: Clock, ports: tuple[int, int] = STANDARD_PORTS) -> None:
        self._client = client
        self._address = address
        self._annotations = {PORTS: f"{ports[0]}:{ports[1]}"}
        self._clock = clock
        self._name = f"windlass-ingress-{hashlib.sha256(address.encode()).hexdigest()[:10]}"
        self._leases = Informer(client, LEASES, clock=clock, namespace=NAMESPACE, label_selector=LABEL)
        self._ingresses = Informer(client, INGRESSES, clock=clock)
        self._classes = Informer(client, INGRESSCLASSES, clock=clock)
        self._recorder = EventRecorder(client, "ingress-controller", clock)
        self._contests = Contests(clock)
        self._missed: dict[str, int] = {}
        """By resource version of a Lease: the own renewals since it was first seen."""

    async def run(self) -> None:
        """Publish the address until cancelled. It stays published afterwards, so that a restart does not remove it."""
        informers = (informer.run() for informer in (self._leases, self._ingresses, self._classes))
        await first(*informers, self._recorder.run(), self._keep_lease(), self._keep_status())

    async def withdraw(self) -> None:
        """Remove the address from all Ingresses. Raises ApiError."""
        with suppress(NotFoundError):
            await self._client.delete(LEASES, self._name, NAMESPACE)
        leases = await self._client.list(LEASES, NAMESPACE, label_selector=LABEL)
        ingresses = await self._client.list(INGRESSES)
        classes = await self._client.list(INGRESSCLASSES)
        await self._write(served_by_us(ingresses["items"], classes["items"]), leases["items"])

    async def _keep_lease(self) -> None:
        while True:
            try:
                await self._renew()
                await self._delete_expired()
            except ApiError as error:
                log.warning("ingress_lease_unwritten", error=str(error))
                await self._clock.sleep(RETRY_SECONDS)
            else:
                await self._clock.sleep(RENEW_SECONDS)

    async def _renew(self) -> None:
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {
                "name": self._name,
                "namespace": NAMESPACE,
                "labels": {LABEL: "true"},
                "annotations": self._annotations,
            },
            "spec": {
                "holderIdentity": self._address,
                "leaseDurationSeconds": RENEW_SECONDS * MISSED_RENEWALS,
                "renewTime": self._clock.now().strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
            },
        }
        await self._client.apply(LEASES, lease, field_manager="windlass-ingress")

    async def _delete_expired(self) -> None:
        names = {lease["metadata"]["resourceVersion"]: lease["metadata"]["name"] for lease in self._leases.list()}
        self._missed = {version: self._missed.get(version, -1) + 1 for version in names}
        for version, missed in self._missed.items():
            if missed >= MISSED_RENEWALS:
                with suppress(NotFoundError, ConflictError):
                    await self._client.delete(LEASES, names[version], NAMESPACE, resource_version=version)

    async def _keep_status(self) -> None:
        changed = asyncio.Event()
        self._ingresses.on_event(self._forget_deleted)
        for informer in (self._leases, self._ingresses, self._classes):
            informer.on_event(lambda *_: changed.set())
            await informer.wait_synced()
        while True:
            changed.clear()
            retry_seconds = None
            try:
                if self._leases.get(NAMESPACE, self._name):  # without it, this controller would remove its own address
                    await self._write(served_by_us(self._ingresses.list(), self._classes.list()), self._leases.list())
            except ApiError as error:
                log.warning("ingress_status_unwritten", error=str(error))
                retry_seconds = RETRY_SECONDS
            await wait_event(changed, self._clock, retry_seconds)

    def _forget_deleted(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if old is not None and new is None:
            self._contests.forget(key_of(old))

    async def _write(self, ingresses: Sequence[ObjView], leases: Iterable[ObjView]) -> None:
        """Update every Ingress whose status differs. Raises the last ApiError, after trying them all."""
        wanted = load_balancer_status(leases)
        failure = None
        patch = {"status": {"loadBalancer": {"ingress": wanted or None}}}
        for ingress in ingresses:
            if (((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress") or []) == wanted:
                continue
            if not self._contests.may_write(ingress, wanted):
                self._report_contest(ingress)
                continue
            meta = ingress["metadata"]
            try:
                await self._client.patch(INGRESSES, meta["name"], patch, meta["namespace"], subresource="status")
            except NotFoundError:
                log.debug("ingress_gone", ingress=key_of(ingress))
            except ApiError as error:
                failure = error
            else:
                self._contests.record(ingress, wanted)
        if failure is not None:
            raise failure

    def _report_contest(self, ingress: ObjView) -> None:
        if self._contests.is_report_due(ingress):
            typed = {**ingress, "apiVersion": INGRESSES.api_version, "kind": "Ingress"}
            self._recorder.event(typed, "Warning", REASON, GIVEN_WAY)
