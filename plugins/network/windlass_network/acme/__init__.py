"""Automatic certificates for Ingresses, from an ACME certificate authority (RFC 8555).

HTTP-01 challenges are stateless here. The response to a challenge is its token followed by the thumbprint of the
account key, so nginx can respond to every token from the published thumbprint alone. An order therefore changes nothing
on any node, and it does not matter which node the CA reaches. Only the manager has the account key, so the manager
alone decides who gets a certificate for which host (`plan.py`).

A plugin's solver may validate a host with DNS-01 instead (`solvers.py`), which a wildcard needs. Everything else about
such an order is the same, including its history.

A certificate is replaced before it is due if the CA suggests it (RFC 9773), if its Secret is damaged, or if `directory`
changes. A failed order is retried after 15 seconds, then less often, up to every 8 hours. The account key is in
`kube-system/windlass-acme-account`.
"""
