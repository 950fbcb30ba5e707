"""Enforcement of the Pod Security Standards."""
