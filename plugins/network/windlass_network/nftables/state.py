"""Tracks the table's content, and computes the transactions that update it.

Pure; the cost depends only on the change.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from windlass.plugin.interfaces.proxy import ProxyProblem, ServiceKey, described
from windlass_network.nftables.ruleset import TABLE, AffinityChain, Element, Pick, Rendered, affinity_rules
from windlass_network.nftables.syntax import element_commands


@dataclass(slots=True)
class _Delta:
    removed: dict[Element, str] = field(default_factory=dict)
    added: dict[Element, str] = field(default_factory=dict)
    rebuilt: dict[str, AffinityChain] = field(default_factory=dict)
    dropped: dict[str, AffinityChain] = field(default_factory=dict)


class TableState:
    """The Services that are applied, or about to be. A failed transaction invalidates it; start again with `sync`.

    `picks`: the chains that the table has from the start.
    """

    def __init__(self, picks: Iterable[Pick]) -> None:
        self._services: dict[ServiceKey, Rendered] = {}
        self._owners: dict[str, ServiceKey] = {}
        self._waiters: dict[str, dict[ServiceKey, None]] = {}
        """The Services that wait for each place, the oldest claim first."""
        self._members: Counter[Element] = Counter()
        self._picks = frozenset(picks)
        self._serials: dict[str, int] = defaultdict(itertools.count(1).__next__)
        """Serial numbers by the chain of an affinity endpoint.

        One that returns gets a new number, and loses its clients.
        """

    def keep_claims(self, former: TableState) -> None:
        """Copy the owners and waiters of each place. Call it before passing the same Services to `change`."""
        self._owners = former._owners
        self._waiters = former._waiters

    def change(self, changes: Mapping[ServiceKey, Rendered | None]) -> tuple[list[str], list[ProxyProblem]]:
        """Apply changes. Return the commands, and a problem for each place that another Service already has.

        A freed place goes to the oldest claim that waits for it.
        """
        delta = _Delta()
        problems = list[ProxyProblem]()
        freed: set[str] = set()
        for key, rendered in changes.items():
            freed |= self._remove(key, delta, keep=rendered.places.keys() if rendered is not None else set())
        for key, rendered in changes.items():
            if rendered is not None:
                problems += self._add(key, rendered, delta)
        for place in freed:
            if place not in self._owners:
                self._reassign(place, delta)
        return self._commands(delta), problems

    def _remove(self, key: ServiceKey, delta: _Delta, keep: Collection[str]) -> set[str]:
        """Remove a Service, and return the places that it frees."""
        former = self._services.pop(key, None)
        if former is None:
            return set()
        freed: set[str] = set()
        for place in former.places:
            if self._owners.get(place) == key:
                self._remove_elements(former, place, delta)
                if place not in keep:
                    del self._owners[place]
                    freed.add(place)
            elif place not in keep:
                self._waiters[place].pop(key, None)
        for member in former.members:
            self._members[member] -= 1
            if not self._members[member]:
                del self._members[member]
                delta.removed[member] = ""
        return freed

    def _remove_elements(self, rendered: Rendered, place: str, delta: _Delta) -> None:
        delta.removed |= rendered.places[place]
        for chain in _affinity_at(rendered, place):
            delta.dropped[chain.name] = chain

    def _add(self, key: ServiceKey, rendered: Rendered, delta: _Delta) -> list[ProxyProblem]:
        problems = []
        self._services[key] = rendered
        for place in rendered.places:
            owner = self._owners.setdefault(place, key)
            if owner == key:
                self._waiters.get(place, {}).pop(key, None)
                self._add_elements(rendered, place, delta)
                continue
            self._waiters.setdefault(place, {})[key] = None
            where = place.partition(" ")[2].replace(" . ", " ")
            text = f"{where} is not served: it belongs to {described(owner)}"
            problems.append(ProxyProblem(key, "AddressInUse", text))
        for member in rendered.members:
            self._members[member] += 1
            if self._members[member] == 1:
                delta.added[member] = ""
        return problems

    def _add_elements(self, rendered: Rendered, place: str, delta: _Delta) -> None:
        delta.added |= rendered.places[place]
        for chain in _affinity_at(rendered, place):
            delta.rebuilt[chain.name] = chain

    def _reassign(self, place: str, delta: _Delta) -> None:
        waiting = self._waiters.pop(place, {})
        if not waiting:
            return
        new_owner, *others = waiting
        self._owners[place] = new_owner
        self._waiters[place] = dict.fromkeys(others)
        self._add_elements(self._services[new_owner], place, delta)

    def _commands(self, delta: _Delta) -> list[str]:
        """Return the transaction. Chains are added before the elements that refer to them, and deleted after them."""
        lines: list[str] = []
        for chain in delta.rebuilt.values():
            lines += affinity_rules(chain, self._serials)
        same = {element for element, value in delta.removed.items() if delta.added.get(element) == value}
        lines += _element_commands("delete", ((element, "") for element in delta.removed if element not in same))
        lines += _element_commands("add", (item for item in delta.added.items() if item[0] not in same))
        for name, chain in delta.dropped.items():
            lines += self._drop_affinity(chain, delta.rebuilt.get(name))
        return lines

    def _drop_affinity(self, former: AffinityChain, now: AffinityChain | None) -> list[str]:
        """Remove an affinity chain, or only the chains of the endpoints that it no longer has."""
        kept = dict(now.members()) if now else {}
        removed = [name for name, _ in former.members() if name not in kept]
        for name in removed:
            del self._serials[name]
        chains = removed if now else [former.name, *removed]
        lines = [f"{verb} chain {TABLE} {name}" for verb in ("flush", "delete") for name in chains]
        return lines if now else [*lines, f"delete set {TABLE} {former.name}"]

    def lacks(self, rendered: Iterable[Rendered | None]) -> set[Pick]:
        """Return the chains that these Services need and the table lacks."""
        needed = set[Pick]().union(*(part.picks for part in rendered if part is not None))
        return needed - self._picks

    def owner(self, place: str) -> ServiceKey | None:
        """Return the Service that is served at a place."""
        return self._owners.get(place)

    def rendered(self) -> dict[ServiceKey, Rendered]:
        """Return all Services."""
        return dict(self._services)

    def statistics(self) -> dict[str, int]:
        """Return the numbers of Services, elements and chains."""
        elements = sum(len(elements) for rendered in self._services.values() for elements in rendered.places.values())
        return {"services": len(self._services), "elements": elements, "chains": len(self._picks)}

    def expected_rules(self) -> dict[str, int]:
        """Return how many rules the chains of session affinity have, by name."""
        found: dict[str, int] = {}
        for place, owner in self._owners.items():
            for chain in _affinity_at(self._services[owner], place):
                # One rule per endpoint, one for new clients, and one for the masquerade mark.
                found[chain.name] = len(chain.endpoints) + 1 + (1 if chain.masquerade else 0)
                found |= {name: 2 for name, _ in chain.members()}
        return found


def _affinity_at(rendered: Rendered, place: str) -> list[AffinityChain]:
    """Return the affinity chain that a place leads to, if it has one."""
    if not rendered.affinity:
        return []
    names = (value.removeprefix("goto ") for value in rendered.places[place].values())
    return [rendered.affinity[name] for name in names if name in rendered.affinity]


def _element_commands(verb: str, elements: Iterable[tuple[Element, str]]) -> list[str]:
    """Return the commands for these elements, map by map."""
    by_map: dict[str, list[str]] = defaultdict(list)
    for (name, key), value in elements:
        by_map[name].append(f"{key} : {value}" if value else key)
    return [line for name, found in sorted(by_map.items()) for line in element_commands(verb, TABLE, name, found)]
