"""The built-in plugin `windlass-api-node-revocation`.

The authenticator `certificate` checks the records that this plugin writes. The kind Node requires the commit wrapper
and the middleware, so a server without them cannot delete a Node and leave its certificates valid.
"""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, part

register_commit_wrappers = hook(
    part(
        "node-revocation",
        "windlass_api.node_revocation.node_deletion:build",
        "revokes the certificates of a deleted Node",
    )
)
register_middleware = hook(
    part(
        "revoked-node-watches",
        "windlass_api.node_revocation.node_watches:NodeWatches",
        "ends the watches of a deleted Node",
    )
)
register_server_controllers = hook(
    part("node-revocation", "windlass_api.node_revocation.pruning:build", "deletes the records of expired certificates")
)
register_restore_rules = hook(
    RestoreRules("windlass-node-revocation", keep="windlass_api.node_revocation.restoring:keep")
)
