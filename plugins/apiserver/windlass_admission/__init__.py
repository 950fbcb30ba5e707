"""The built-in admission plugins: rules for a write that depend on its user, on other objects or on the configuration.

A rule that needs only the object usually belongs to its kind's strategy in `windlass_kinds`. One that must reserve
something, such as quota, is a commit wrapper in `windlass_api`, because a write can still fail after admission.

`registrations.py` lists the plugins in the order of their calls. Every plugin's `admit` may change the object, and only
then does any `validate` run, so a check in `validate` sees the final object. `node_taints.py` is a short example, and
`windlass.plugin.interfaces.admission` the contract.

- They run on the event loop, and read other objects from the watch cache. `admits` and `validates` name their
  resources, so that other writes do not pay for them.
- `keeps_schema` promises that `admit` leaves the object valid and defaulted, which saves decoding it again. Such an
  `admit` can be called twice, so it must not add anything twice.

`node_restriction.py`, with `node_audiences.py`, `node_grants.py` and `node_volumes.py`, limits what a node's stolen
credentials can do. `pod_security/` is a plugin of its own, so that it can be replaced alone.
"""
