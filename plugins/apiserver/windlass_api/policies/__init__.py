"""Validating and mutating admission policies, which users write in CEL."""
