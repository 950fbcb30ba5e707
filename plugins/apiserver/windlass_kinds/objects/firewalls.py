"""Public view of the published ports that the nodes' own firewalls close."""

from windlass_kinds.rules.firewalls import Closure, NodeFirewalls

__all__ = ["Closure", "NodeFirewalls"]
