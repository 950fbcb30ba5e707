"""Advice on a rejected manifest in the terms of its author, next to the API's unchanged Kubernetes message.

Hints are computed only after a failure. They do not interpret the message, which names only the first mistake. They
compare the manifest with the server's discovery and OpenAPI documents instead, so they cover custom resources and
plugins' kinds too, and they need no more rights than the caller has. Only `immutable` goes by the error, since the
schemas do not show which changes are forbidden.
"""
