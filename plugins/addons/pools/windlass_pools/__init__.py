"""Starts machines for pods that wait, and deletes them when they are idle.

The leading manager (`controller.py`) collects the work that waits (`demand.py`), and tries it on machines that do not
exist yet, in the running scheduler's own simulation (`planning.py`). The same trial finds the machines that are not
needed. `holds.py` has the reasons for which one stays anyway. `pool.py` takes each machine from its creation to its
deletion, and states the rules by which none leaks.

The names below are for the authors of providers.
"""

from windlass_pools.provider import NewMachine, Provider, ProviderContext, ProviderRegistration

__all__ = ["NewMachine", "Provider", "ProviderContext", "ProviderRegistration"]
