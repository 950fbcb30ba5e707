"""Image registries: the node's settings for them, which all runtimes share, and a client for the OCI distribution protocol."""
