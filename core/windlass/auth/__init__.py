"""Authentication and authorization. A request is authorized as follows.

1. The authorizers (`auth/plugin.py`) run in order until one has an opinion. If none has, the request is denied. The
   built-in order is administrators, health checks (which need no store), nodes, joining machines and RBAC. A node may
   read what its own pods need. A joining machine may only request its certificate.
2. `auth/rbac/` indexes bindings by user and group, and rules by resource. Both indexes follow the watch cache
   incrementally.
3. A writer must hold the permissions that it grants, or the verb `escalate` or `bind`
   (`registry/rbac/escalation.py`). Approving or signing a certificate requires permission for the signer's name.
4. `auth/rbac/defaults.py` has the default roles. A controller aggregates `admin`, `edit` and `view` from their parts.
"""
