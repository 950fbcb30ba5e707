"""Kubernetes' API groups, each a plugin that can be blocked.

A group's `plugin.py` registers the `KINDS` of its versions, as in `apps/plugin.py` and `apps/v1/`. A kind is a
*schema*, which declares the fields, and a *strategy*, which defaults and validates an object. Decoding, patches and
OpenAPI follow from the schema, so a new field starts there. A strategy is pure: a rule that reads other objects is
admission. The columns of `get` belong to the kind too, as in `core/v1/pods/printer.py`; `priority=1` means `-o wide`.

Defaults and messages follow kube-apiserver's, with which `tests/reference` compares them. A validator rejects what
Kubernetes rejects. The registry keeps stored objects usable under a new rule (`windlass.registry.generic.ratcheting`).

`rules/` has the decisions that several components share, and `objects/` exports them. `cel/` and `structural/` evaluate
the expressions and schemas that some kinds contain.

While a group's plugin is blocked, a process logs `informer_kind_not_served` once for each resource that it misses, and
the controllers of that resource wait, unless they await `informer.wait_settled()`. Objects whose namespace is deleted
meanwhile do not return. The default StorageClass and VolumeSnapshotClass are created only in a new cluster.
"""
