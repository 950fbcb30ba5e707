"""The size of a page of a list, in every store."""

PAGE_BYTES = 8 << 20
"""A page with a limit takes no further item once its values have this size."""
