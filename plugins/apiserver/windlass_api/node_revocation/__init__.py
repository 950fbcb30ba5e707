"""Deleting a Node revokes its certificates; see `windlass.auth.revocation`."""
