"""Keeps a user who may work only in some namespaces from taking the hosts and addresses of the others.

The writer's permissions decide, not who the writer is. So the rules also apply to a ServiceAccount of a user's
namespace, and never to an administrator or to a controller with cluster-wide rights. Only what a write adds is checked,
so a stored object can always be updated and deleted.

`guard.py` is the commit wrapper, which `services/plugin.py` registers. `hosts.py`, `addresses.py` and `backends.py`
have its rules. Each rule yields the reasons to reject a write.
"""
