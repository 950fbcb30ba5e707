"""The built-in plugin `windlass-api-joins`, which `windlass join` needs."""

from windlass_api.certificates.plugin import SERVER_HOSTS
from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part(
        "node-joins",
        "windlass_api.joins.node_joins:endpoints",
        "issues the certificate of a joining machine",
        requires=("kinds/Node", SERVER_HOSTS),
    )
)
