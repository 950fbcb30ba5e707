"""Finds, checks and registers the plugins of one process. Other packages use `manager.PluginManager`.

Read `loader.py` first. It is the whole path of a plugin that works: it finds the entry points and the files in
`plugins.d`, imports them, registers them with pluggy, and calls a hook. The special cases are in other modules:

1. Importing: `discovery.py` applies `blocked` and `allowed`, probes imports in a child process, and checks versions
   and signatures (`minimum_version.py`, `contract.py`). `dependencies.py` leaves out plugins that need a missing one.
2. Registering: `registering.py` lets plugins declare hooks, and rejects wrong implementations.
3. Calling: `dispatch.py` gives each implementation a deadline, and contains its failure.
4. Using the results: `manager.py` applies `disabled` and `replaces` (`selection.py`), wraps what third parties have
   registered (`containment.py`), and builds drivers with their validated settings (`sections.py`, `config.py`).

Each plugin has a record (`records.py`) with its state and the reason for it, so nothing is left out silently. Problems
have three levels:

- A plugin has *failed* if it cannot be imported or its hook raises. The process continues without it, unless it is
  required or is a *safeguard*, without which the API server would accept too much (`safeguards.py`).
- It *breaks the contract* with an unknown hook, a wrong signature or a duplicate name. By default that stops the start.
- A *mistake* is only logged, because the plugin may still work in part. `windlass plugins check` fails on it.

A built-in gives way to a plugin that has its name, unless the name is reserved (`reserved.py`).
"""
