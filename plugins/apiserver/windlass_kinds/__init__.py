"""Kubernetes' API groups, each a plugin that can be blocked.

`rules` has the decisions that several components share, and `objects` exports them. `cel` and `structural` evaluate the
expressions and schemas that some kinds contain.

While a group's plugin is blocked, a process logs `informer_kind_not_served` once for each resource that it misses, and
the controllers of that resource wait, unless they await `informer.wait_settled()`. Objects whose namespace is deleted
meanwhile do not return. The default StorageClass and VolumeSnapshotClass are created only in a new cluster.
"""
