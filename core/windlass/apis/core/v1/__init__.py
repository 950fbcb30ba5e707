"""The essential kinds of `v1`. The others are in `windlass_kinds.core.v1`."""
