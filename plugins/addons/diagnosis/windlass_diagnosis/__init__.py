"""Finds out why something does not work, and reports the cause, the evidence and the fix.

The diagnosis runs in the API server, so that `windlass why`, `apply --wait`, `status`, the dashboard and curl all get
the same result. It keeps no state and has no permissions of its own: each request reads the cluster as its caller
(`reader`), and passes every object to the checks for its resource (`checks`). Status and Events only show where to
look, because they outlast the fault. Where it can, a check confirms the cause in the current objects. Only the
nodes' firewalls come from the server's cache, so that a user who may not read Nodes learns of a closed port too.

Other plugins add checks and wording with the names below; see docs/extend/api_server.md.
"""

from typing import TYPE_CHECKING

from windlass.lazy_names import module_hooks

if TYPE_CHECKING:
    from windlass_diagnosis.hooks import Check, Wording
    from windlass_diagnosis.problem import Problem

__all__ = ["Check", "Problem", "Wording"]
# Imported on first use, because every command imports this package for `command_table`.
_MODULES = {"hooks": "Check Wording", "problem": "Problem"}


if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__, __dir__ = module_hooks(globals(), _MODULES)
