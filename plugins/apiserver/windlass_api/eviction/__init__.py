"""Evicts pods within their disruption budgets."""
