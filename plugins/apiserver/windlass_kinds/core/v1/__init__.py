"""The kinds of `v1`. Namespace and Event are essential, so they are in `windlass.apis.core.v1`."""
