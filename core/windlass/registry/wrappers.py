"""The commit wrappers of a server, by kind."""

from collections.abc import Sequence

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.plugin.apiserver import CommitWrapper


class CommitWrappers:
    """The wrappers of one server, outermost first. All are added before the first write."""

    def __init__(self) -> None:
        self._all: list[CommitWrapper] = []
        self._by_kind: dict[tuple[Resource, str], Sequence[CommitWrapper]] = {}

    def append(self, wrapper: CommitWrapper) -> None:
        """Add a wrapper inside the others."""
        self._all.append(wrapper)

    def of(self, kind: KindDefinition) -> Sequence[CommitWrapper]:
        """Return the wrappers that apply to a kind."""
        key = (kind.resource, kind.kind)
        found = self._by_kind.get(key)
        if found is None:
            found = [wrapper for wrapper in self._all if wrapper.applies_to(kind)]
            self._by_kind[key] = found
        return found
