"""The plugin `windlass-kinds-apps`: Deployments, StatefulSets, DaemonSets, ReplicaSets and their revisions."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.apps.v1")
