"""The plugin `windlass-kinds-node`: RuntimeClasses."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.node.v1")
