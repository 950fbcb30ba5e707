"""The cluster's devices by node, which of them are in use, and the cached results of searches."""

from collections.abc import Callable, Iterable
from itertools import takewhile

from windlass import Obj, ObjView
from windlass.apis.resources import NODES, RESOURCECLAIMS, RESOURCESLICES
from windlass.client import InformerFactory
from windlass.objects import labels_of
from windlass_devices.allocation.demands import Requests
from windlass_devices.allocation.ledger import Ledger
from windlass_devices.allocation.pools import Slice, gather_pools
from windlass_devices.allocation.reasons import TOO_COSTLY, Outcome, evaluate
from windlass_devices.allocation.results import occupying_results, used_devices
from windlass_devices.allocation.search import Search
from windlass_devices.claims import references
from windlass_devices.claims.references import allocation_of, pool_key

DEVICE_INDEX = "devices"
NODE_INDEX = "node"
POOL_INDEX = "pool"
SHARED = ""
"""In place of a node's name, for slices with `allNodes`, a `nodeSelector` or `perDeviceNodeSelection`."""
NODE_COST = 3
SEARCH_COST = 40
MAX_DELETED_NODES = 1000
"""Beyond this many, the list of changed nodes is dropped, so that it cannot grow without limit."""
MAX_RESUMPTIONS = 20
"""How often the search of one node is repeated because it spent its limit on selectors, whose results are cached."""


def _node_of(resource_slice: ObjView) -> str:
    return str(resource_slice["spec"].get("nodeName", SHARED))


def _devices_of(claim: ObjView | None) -> list[str]:
    return used_devices(allocation_of(claim or {}))


class Scan:
    """The outcome of each node for one set of requests, as of the inventory's `version`.

    `pending` are still to search.
    """

    def __init__(self, requests: Requests) -> None:
        self.requests = requests
        self.version = -1
        self.resumptions = 0
        self.pending: dict[str, None] = {}
        self.nodes_by_outcome: dict[Outcome, set[str]] = {}
        self._outcomes: dict[str, Outcome] = {}

    def record(self, node_name: str, outcome: Outcome | None) -> None:
        """Set a node's outcome, or with None forget it."""
        old = self._outcomes.pop(node_name, None)
        if old is not None:
            self.nodes_by_outcome[old].remove(node_name)
            if not self.nodes_by_outcome[old]:
                del self.nodes_by_outcome[old]
        if outcome is not None:
            self._outcomes[node_name] = outcome
            self.nodes_by_outcome.setdefault(outcome, set()).add(node_name)

    def restart(self, node_names: Iterable[str]) -> None:
        """Forget all outcomes."""
        self.pending = dict.fromkeys(node_names)
        self.nodes_by_outcome.clear()
        self._outcomes.clear()


class Inventory:
    """Follows slices, claims, nodes and the ledger until `close`."""

    def __init__(self, informers: InformerFactory, ledger: Ledger) -> None:
        self._ledger = ledger
        self.nodes = informers.informer(NODES)
        self._slices = informers.informer(RESOURCESLICES)
        self._slices.add_index(NODE_INDEX, lambda obj: [_node_of(obj)])
        self._slices.add_index(POOL_INDEX, lambda obj: [pool_key(obj)])
        self._claims = informers.informer(RESOURCECLAIMS)
        self._claims.add_index(DEVICE_INDEX, _devices_of)
        self._allocated = self._claims.index_values(DEVICE_INDEX)
        self._parsed: dict[str, Slice] = {}
        self._version = 0
        self._all_changed_at = 0
        self._changed_at: dict[str, int] = {}
        """The version of each node's last change, the oldest first."""
        ledger.listeners.append(self._on_allocation)
        self._stops: list[Callable[[], None]] = [
            self._slices.on_event(self._on_slice),
            self._claims.on_event(self._on_claim),
            self.nodes.on_event(self._on_node),
            lambda: ledger.listeners.remove(self._on_allocation),
        ]

    def close(self) -> None:
        """Remove the handlers."""
        for stop in self._stops:
            stop()

    # -- changes

    def _on_slice(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        resource_slice = new or old or {}
        self._parsed.pop(resource_slice["metadata"]["name"], None)
        self._record_change(_node_of(resource_slice))
        self._record_pool_change(pool_key(resource_slice))  # other nodes may draw on the same counters

    def _on_claim(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        before = allocation_of(old or {})
        after = allocation_of(new or {})
        if before != after:
            self._on_allocation(before)
            self._on_allocation(after)

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if old is None or new is None or labels_of(old) != labels_of(new):
            self._record_change((new or old or {})["metadata"]["name"])

    def _on_allocation(self, allocation: ObjView | None) -> None:
        for pool in {key.rpartition("/")[0] for key in used_devices(allocation)}:
            self._record_pool_change(pool)

    def _record_pool_change(self, pool: str) -> None:
        for resource_slice in self._slices.by_index(POOL_INDEX, pool):
            self._record_change(_node_of(resource_slice))

    def _record_change(self, node_name: str) -> None:
        self._version += 1
        if node_name == SHARED or len(self._changed_at) > len(self.nodes.keys) + MAX_DELETED_NODES:
            self._all_changed_at = self._version
            self._changed_at.clear()
        else:
            self._changed_at.pop(node_name, None)
            self._changed_at[node_name] = self._version

    # -- searching

    def is_used(self, device_key: str) -> bool:
        """Return whether a device is allocated, or is about to be."""
        return device_key in self._allocated or device_key in self._ledger.devices

    def shares_of(self, device_key: str) -> dict[str, ObjView]:
        """See `Allocations`. A share that is both cached and held counts once."""
        allocations = [allocation_of(claim) for claim in self._claims.by_index(DEVICE_INDEX, device_key)]
        allocations += [hold.allocation for hold in self._ledger.devices.get(device_key, ())]
        return {
            result.get("shareID", ""): result
            for allocation in allocations
            for result in occupying_results(allocation)
            if references.device_key(result) == device_key
        }

    def search_on(self, node: ObjView) -> Search:
        """Return a search of the devices that a node can use."""
        return Search(gather_pools(self._slices_of(node), self._slices_of_pool), self)

    def _slices_of_pool(self, pool: str) -> list[Slice]:
        return [self._parse(obj) for obj in self._slices.by_index(POOL_INDEX, pool)]

    def _slices_of(self, node: ObjView) -> tuple[Slice, ...]:
        local = self._slices.by_index(NODE_INDEX, node["metadata"]["name"])
        shared = self._slices.by_index(NODE_INDEX, SHARED)
        parts = (self._parse(obj).for_node(node) for obj in (*local, *shared))
        return tuple(part for part in parts if part is not None)

    def _node_cost(self) -> int:
        """Return the cost of `_slices_of`, which matches a node with each shared slice or each of its devices."""
        specs = (obj["spec"] for obj in self._slices.by_index(NODE_INDEX, SHARED))
        matches = sum(len(spec.get("devices", ())) if "perDeviceNodeSelection" in spec else 1 for spec in specs)
        return NODE_COST * (1 + matches)

    def _parse(self, obj: ObjView) -> Slice:
        name = obj["metadata"]["name"]
        if name not in self._parsed:
            self._parsed[name] = Slice(obj)
        return self._parsed[name]

    def advance(self, scan: Scan, allowance: int) -> int:
        """Search the nodes that have changed, until `allowance` is spent. Return the cost."""
        if scan.version < self._all_changed_at:
            scan.restart(name for _, name in self.nodes.keys)
        else:
            recent = takewhile(lambda change: change[1] > scan.version, reversed(self._changed_at.items()))
            scan.pending.update((name, None) for name, _ in recent)
        scan.version = self._version
        spent = 0
        node_cost = self._node_cost()
        by_slices: dict[tuple[Slice, ...], Outcome] = {}  # nodes without devices of their own share a search
        while scan.pending and spent < allowance:
            name, _ = scan.pending.popitem()
            node = self.nodes.get("", name)
            if node is None:
                scan.record(name, None)
                continue
            slices = self._slices_of(node)
            if slices not in by_slices:
                search = Search(gather_pools(slices, self._slices_of_pool), self)
                outcome = evaluate(search, scan.requests)
                spent += SEARCH_COST + search.meter.spent
                has_progressed = outcome.reason == TOO_COSTLY and 2 * search.meter.cached > search.meter.spent
                if has_progressed and scan.resumptions < MAX_RESUMPTIONS:
                    scan.resumptions += 1
                    scan.pending[name] = None
                    continue
                scan.resumptions = 0
                by_slices[slices] = outcome
            scan.record(name, by_slices[slices])
            spent += node_cost
        return spent
