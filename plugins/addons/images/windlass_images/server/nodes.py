"""Which users are nodes."""

from windlass import UserInfo
from windlass.plugin.interfaces.authn import NODE_GROUP, NODE_PREFIX


def is_node(user: UserInfo) -> bool:
    """Return whether a user is a node."""
    return NODE_GROUP in user.groups and user.name.startswith(NODE_PREFIX)
