"""Evaluate selectors on converted objects.

The watch cache indexes objects as they are stored. A webhook or a plugin may give them other fields and labels in
another version, so there the cache selects only by name and namespace, which no conversion changes.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from windlass.aio.fairness import each, slices
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.selectors import FieldSelector, LabelSelector
from windlass.apimachinery.types import Obj
from windlass.registry.conversion import convert
from windlass.store.cache.cached import CacheChange, CachedObject, CacheEvent, ChangeEvents, parse_cost


@dataclass(frozen=True, slots=True)
class ConvertedSelectors:
    """The selectors of one request that need converted objects. The methods raise ApiError if a conversion fails."""

    kind: KindDefinition
    labels: LabelSelector | None
    fields: FieldSelector

    async def select(self, candidates: Sequence[CachedObject]) -> list[CachedObject]:
        """Return the objects that match, in order."""
        selected: list[CachedObject] = []
        async for part in slices(candidates, parse_cost):
            shown = await convert([cached.bare for cached in part], None, self.kind)
            selected += [cached for cached, obj in zip(part, shown, strict=True) if self._matches(obj)]
        return selected

    async def select_events(self, events: Sequence[CacheEvent]) -> list[CacheEvent]:
        """Return the events of matching objects. One that starts to match is ADDED, and one that stops is DELETED."""
        states = [cached for event in events for cached in (event.previous, event.object) if cached is not None]
        matching = set(await self.select(states))
        selected = []
        async for event in each(events, lambda change: parse_cost(change.object)):
            matches = event.object in matching
            if event.previous is not None and matches != (event.previous in matching):
                change = CacheChange(event.previous, event.object, event.revision)
                selected.append(ChangeEvents(change)["ADDED" if matches else "DELETED"])
            elif matches:
                selected.append(event)
        return selected

    def _matches(self, obj: Obj) -> bool:
        if self.labels is not None and not self.labels.matches(labels_of(obj)):
            return False
        return not self.fields.requirements or self.fields.matches(self.kind.strategy.selectable_fields(obj))
