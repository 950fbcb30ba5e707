"""API groups that another server serves.

1. An APIService names a group version and the Service that serves it. `aggregation.py` intercepts the
   requests for those that this server does not serve itself, after authentication and authorization.
2. The reverse proxy, which also serves the `proxy` subresources, forwards the request to an endpoint of
   the Service. Headers carry the user's identity, and a client certificate from the front-proxy CA makes them
   trustworthy. The ConfigMap `extension-apiserver-authentication` in `kube-system` publishes that CA.
3. Every API server runs `api_services.py`, which fetches those servers' discovery documents,
   merges them and writes the condition Available. While a server is unavailable, its versions are marked stale and
   its requests get 503.

The schemas of aggregated APIs are in OpenAPI v3 only.
"""
