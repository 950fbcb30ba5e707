"""The built-in plugin `windlass-api-certificates`: signs CertificateSigningRequests and renews nodes' certificates."""

from windlass_kinds.registration import hook, part

SERVER_HOSTS = "server_controllers/server-hosts"
"""Whatever certifies a node's hosts requires this. Without it, a node could pose as another API server."""

register_api_resources = hook(
    part(
        "certificate-renewals",
        "windlass_api.certificates.certificate_renewals:endpoints",
        "renews node certificates",
        requires=("kinds/Node", SERVER_HOSTS),
    )
)
register_server_controllers = hook(
    part(
        "certificate-signer",
        "windlass_api.certificates.certificate_signer:build",
        "signs approved CertificateSigningRequests",
        requires=("kinds/CertificateSigningRequest", SERVER_HOSTS),
    ),
    part(
        "server-hosts",
        "windlass_api.certificates.server_hosts:build",
        "publishes the hosts that no node is certified for",
    ),
)
