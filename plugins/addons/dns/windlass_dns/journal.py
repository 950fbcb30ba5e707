"""Which hosts have never had a record from this cluster, and so can leave the status without a call to the provider."""

from collections.abc import Collection

from windlass import Obj, ObjView
from windlass.client import Client
from windlass_dns.zones import change_status, domain_of, entries_of


class Journal:
    """Keeps `untouched` in the entries of one batch of hosts.

    The flag is removed before a host's first write, so a crash never leaves it on a host with a record. To save
    requests, it is removed from the whole batch at once, and `settle` gives it back to the hosts that got nothing.
    """

    def __init__(self, client: Client, zone: ObjView, batch: Collection[str]) -> None:
        self._client = client
        self._domain = domain_of(zone)
        untouched = {entry["name"] for entry in entries_of(zone, "hosts") if entry.get("untouched")}
        self._untouched = untouched.intersection(batch)
        self._is_stored = False

    async def touch(self, host: str) -> None:
        """Record that a host has, or is about to get, a marker. Raises ApiError."""
        if host in self._untouched and not self._is_stored:
            await change_status(self._client, self._domain, self._remove_flags)
            self._is_stored = True
        self._untouched.discard(host)

    def settle(self, status: Obj) -> None:
        """Edit the status at the end of the batch."""
        for entry in status.get("hosts", ()):
            if entry["name"] in self._untouched:
                entry["untouched"] = True

    def _remove_flags(self, status: Obj) -> None:
        for entry in status.get("hosts", ()):
            if entry["name"] in self._untouched:
                entry.pop("untouched", None)
