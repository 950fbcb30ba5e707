"""The cluster's keys and certificates, the authorizer chain, and the authentication that a core installed alone has.

Client certificates and the token file authenticate. Administrators and health checks are authorized. The package
`windlass_auth` adds what is Kubernetes': service accounts, bootstrap tokens, the node authorizer and RBAC.
"""
