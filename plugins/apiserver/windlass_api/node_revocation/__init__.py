"""Deleting a Node revokes its certificates; see `windlass_auth.revocation`."""
