"""Reads the host's firewall again only after a change, because reading it starts processes."""

from collections.abc import Iterator
from contextlib import contextmanager

from windlass_hostlib.hostnet.inbound.legacy import read_legacy_rules
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.inbound.reading import read_filters
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.nftables.generation import read_generation


class FirewallWatch:
    """The firewall of this network namespace, or of another one."""

    def __init__(self, namespace: str = "") -> None:
        self._namespace = namespace
        self._generation: int | None = None
        self._legacy: tuple[bytes, ...] | None = None

    def _read_state(self) -> tuple[int | None, tuple[bytes, ...] | None]:
        """Return the generation of nftables and the legacy rules. None is unknown."""
        with entered(self._namespace):
            try:
                return read_generation(), read_legacy_rules()
            except OSError:
                return None, None

    def has_changed(self) -> bool:
        """Return whether any rule may have changed since the last `read` began. Takes a few system calls."""
        generation, legacy = self._read_state()
        return generation is None or (generation, legacy) != (self._generation, self._legacy)

    def read(self) -> list[Filter]:
        """Return the filters that can deny. Blocks. Raises NetworkDriverError."""
        self._generation, self._legacy = self._read_state()
        with entered(self._namespace):
            return read_filters()

    @contextmanager
    def own_transaction(self) -> Iterator[None]:
        """Enclose one nftables commit that is not part of the firewall, so that it does not count as a change."""
        expected = None if self._generation is None else self._generation + 1
        with entered(self._namespace):
            is_current = read_generation() == self._generation
        yield
        with entered(self._namespace):
            if is_current and read_generation() == expected:
                self._generation = expected
