"""What the servers of `windlass-garage` report."""

from windlass_garage.survey import Server


def server(key, roles="abc", connected="abc", version=1, **fields):
    """Return what a server reports. IDs are letters, and the node of `a` is `node-a`."""
    defaults = {
        "admin": None,
        "id": key,
        "node": f"node-{key}",
        "container": f"container-{key}",
        "layout_version": version,
        "roles": {one: f"node-{one}" for one in roles},
        "draining": frozenset(),
        "connected": frozenset(connected),
        "acknowledged": {},
        "lacks_blocks": False,
        "total_bytes": 100,
        "free_bytes": 50,
    }
    return Server(**defaults | fields)


def servers(keys, roles="abc", **fields):
    return [server(key, roles, keys, **fields) for key in keys]


def members(**states):
    return [
        {"node": f"node-{key}", "id": key, "state": state, "container": f"container-{key}"}
        for key, state in states.items()
    ]
