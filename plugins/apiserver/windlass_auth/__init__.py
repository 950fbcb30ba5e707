"""Kubernetes' authenticators and authorizers, which extend those of `windlass.auth`.

A request is authorized as follows.

1. The authorizers (`registrations.py`) run in order until one has an opinion. If none has, the request is denied. The
   built-in order is the core's administrators and health checks, then nodes, joining machines and RBAC. A node may
   read what its own pods need (`authorizers/node_authorizer.py`). A joining machine may only request its certificate.
2. `rbac/` indexes bindings by user and group, and rules by resource. Both indexes follow the watch cache incrementally.
3. A writer must hold the permissions that it grants, or the verb `escalate` or `bind` (`rbac/escalation.py`).
4. `rbac/defaults.py` has the default roles. A controller aggregates `admin`, `edit` and `view` from their parts.
"""
