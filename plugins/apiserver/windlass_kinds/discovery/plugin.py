"""The plugin `windlass-kinds-discovery`: EndpointSlices."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.discovery.v1")
