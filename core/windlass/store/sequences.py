"""Parts of sequences that the stores need. Pure."""

from collections.abc import Iterator, Sequence

PAGE_BYTES = 8 << 20
"""A page with a limit takes no further item once its values have this size."""


def batches[T](items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    """Split a sequence into consecutive parts of at most `size` items."""
    return (items[start : start + size] for start in range(0, len(items), size))
