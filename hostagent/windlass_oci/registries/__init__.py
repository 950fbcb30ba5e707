"""Image registries: the node's settings and logins for all runtimes, and a client for the distribution protocol.

The client has three levels. `transport` sends one request and names its failure. `session` follows redirects and
answers challenges, and decides which server sees credentials. `repository` retries, and verifies everything against its
digest.
"""
