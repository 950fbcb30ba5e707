"""The Events that show an Ingress's or a Service's owner what has become of each host."""

from collections.abc import Iterator

from windlass import Clock, ObjView
from windlass.client import EventRecorder
from windlass.objects import is_being_deleted
from windlass_dns.claims import API_VERSIONS, Claim
from windlass_dns.names import CONFLICT, FAILED, NO_ADDRESS, PENDING, PUBLISHED, RESERVED, UNMANAGED
from windlass_dns.tenancy import Allocation
from windlass_dns.zones import domain_of, entries_of

REJECTED = "DNSHostRejected"
NOTICES = {
    PUBLISHED: ("Normal", "DNSRecordPublished"),
    RESERVED: ("Normal", "DNSHostReserved"),
    UNMANAGED: ("Normal", "DNSRecordUnmanaged"),
    NO_ADDRESS: ("Normal", "DNSRecordPending"),
    CONFLICT: ("Warning", "DNSRecordConflict"),
    FAILED: ("Warning", "DNSRecordFailed"),
}
Notice = tuple[str, str, str]
"""An Event's type, reason and message."""


class HostEvents:
    """Records an Event for each change of one zone's hosts, and repeats the warnings."""

    REPEAT_SECONDS = 1800.0
    """Events expire after an hour."""

    def __init__(self, recorder: EventRecorder, clock: Clock) -> None:
        self._recorder = recorder
        self._clock = clock
        self._reported: dict[tuple[str, str], tuple[Notice, float]] = {}

    def report(self, zone: ObjView, allocation: Allocation) -> None:
        """Record what is new about each claim."""
        now = self._clock.monotonic()
        reported = {}
        for claim, notice in _notices(zone, allocation):
            key = claim.obj["metadata"]["uid"], claim.host
            previous, since = self._reported.get(key, (None, now))
            if notice != previous or (notice[0] == "Warning" and now - since >= self.REPEAT_SECONDS):
                api_version = API_VERSIONS[claim.kind]
                self._recorder.event({**claim.obj, "apiVersion": api_version, "kind": claim.kind}, *notice)
                since = now
            reported[key] = notice, since
        self._reported = reported

    def report_failure(self, zone: ObjView, error: str) -> None:
        """Record a provider's failure on the zone, where it also explains a deletion that waits."""
        hint = ". To delete the zone and leave its records, set spec.keepRecords" if is_being_deleted(zone) else ""
        self._recorder.event(zone, "Warning", "DNSProviderFailed", error + hint)

    def report_leftovers(self, zone: ObjView, name: str, reason: str) -> None:
        """Record on the zone that a name is given up although it may still have records."""
        message = f"records of {name} may remain in the zone, where resolvers do not see them: {reason}"
        self._recorder.event(zone, "Warning", "DNSRecordsLeft", message)


def _notices(zone: ObjView, allocation: Allocation) -> Iterator[tuple[Claim, Notice]]:
    for claim, reason in allocation.rejected.items():
        yield claim, ("Warning", REJECTED, f"host {claim.host}: {reason}")
    error = zone.get("status", {}).get("error")
    for entry in entries_of(zone, "hosts"):
        state = entry["state"]
        message = entry.get("message", "")
        if state == PENDING and error:
            state = FAILED
            message = f"it waits for DNSZone {domain_of(zone)}: {error}"
        for claim in allocation.granted.get(entry["name"], ()):
            if state in NOTICES and claim.namespace == entry["namespace"]:
                yield claim, (*NOTICES[state], f"host {claim.host}: {message}")
