"""The plugin `windlass-kinds-resource`: the kinds of dynamic resource allocation."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.resource.v1")
