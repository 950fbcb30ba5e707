"""Which users are nodes."""

from windlass import UserInfo

NODE_GROUP = "system:nodes"
NODE_PREFIX = "system:node:"


def is_node(user: UserInfo) -> bool:
    """Return whether a user is a node."""
    return NODE_GROUP in user.groups and user.name.startswith(NODE_PREFIX)
