"""Images that reach the nodes without a registry."""
