"""The annotations that the cluster keeps on a Node."""

JOIN_KEY = "windlass.dev/join-key"
"""The hash of the key that joined. That key may request a certificate again."""
