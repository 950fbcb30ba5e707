"""The plugin `windlass-kinds-events`: the Events of `events.k8s.io`."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.events.v1")
