"""Authentication with OpenID Connect tokens."""
