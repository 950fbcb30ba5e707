"""Starts machines for pods that wait, and deletes them when they are idle."""

from windlass_pools.provider import NewMachine, Provider, ProviderContext, ProviderRegistration

__all__ = ["NewMachine", "Provider", "ProviderContext", "ProviderRegistration"]
