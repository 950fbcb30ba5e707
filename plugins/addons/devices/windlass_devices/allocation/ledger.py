"""The allocations that the scheduler has decided, and that the cache of claims does not show yet."""

from collections.abc import Callable
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from windlass import ObjView
from windlass.client import Client
from windlass_devices.allocation.results import used_devices


@dataclass(slots=True, eq=False)
class Hold:
    """A claim that pods are being bound with. `allocation` is None if the claim was allocated before.

    `sent_version` is the claim's resource version on which the last write of the allocation was conditional. That
    write may take effect, however it failed, until the claim has a later version.
    """

    namespace: str
    name: str
    uid: str
    allocation: ObjView | None
    pod_uids: set[str] = field(default_factory=set)
    sent_version: int = 0


class Ledger:
    """Holds by the UIDs of their claims. `listeners` are called with each allocation that is held or dropped."""

    def __init__(self) -> None:
        self.holds: dict[str, Hold] = {}
        self.listeners: list[Callable[[ObjView | None], None]] = []
        self.devices: dict[str, list[Hold]] = {}
        """The holds by the keys of their devices. Only a shared device has several."""

    def hold(self, claim: ObjView, pod_uid: str, allocation: ObjView | None) -> Hold:
        """Record that a pod is being bound with a claim, and take the devices of a new allocation."""
        metadata = claim["metadata"]
        hold = self.holds.setdefault(
            metadata["uid"], Hold(metadata["namespace"], metadata["name"], metadata["uid"], None)
        )
        hold.pod_uids.add(pod_uid)
        if allocation is not None:
            assert hold.allocation is None
            hold.allocation = allocation
            for key in used_devices(allocation):
                self.devices.setdefault(key, []).append(hold)
            self._notify(allocation)
        return hold

    def identify(self, hold: Hold, claim: ObjView) -> None:
        """Give a hold the name and the UID of its claim, which did not exist when the devices were taken."""
        del self.holds[hold.uid]
        hold.name = claim["metadata"]["name"]
        hold.uid = claim["metadata"]["uid"]
        self.holds[hold.uid] = hold

    def settle(self, hold: Hold, cached: ObjView | None) -> None:
        """Drop a hold that no pod needs, once the cached claim shows the outcome of its writes."""
        if hold.pod_uids or self.holds.get(hold.uid) is not hold:
            return
        if cached is not None and _may_still_be_written(hold, cached):
            return  # freeing the devices now could allocate them twice
        del self.holds[hold.uid]
        for key in used_devices(hold.allocation):
            self.devices[key].remove(hold)
            if not self.devices[key]:
                del self.devices[key]
        self._notify(hold.allocation)

    def _notify(self, allocation: ObjView | None) -> None:
        for listener in self.listeners:
            listener(allocation)


def _may_still_be_written(hold: Hold, cached: ObjView) -> bool:
    metadata = cached["metadata"]
    return metadata["uid"] == hold.uid and int(metadata["resourceVersion"]) <= hold.sent_version


_LEDGERS: WeakKeyDictionary[Client, Ledger] = WeakKeyDictionary()


def ledger_of(client: Client) -> Ledger:
    """Return the ledger of a leadership term, which has its own fenced client.

    Each profile and each restart of the scheduler builds a new plugin, and they all allocate the same devices.
    """
    return _LEDGERS.setdefault(client, Ledger())
