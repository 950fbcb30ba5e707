"""Finds, checks and registers the plugins of one process. Other packages use `manager.PluginManager`.

1. `discovery.py` imports the plugins one at a time, so that a broken one is named and the others still load.
   `dependencies.py` leaves out those that need a missing plugin.
2. `contract.py` compares a plugin's hooks with the specs, and `registering.py` gives it to pluggy. `sections.py` and
   `config.py` find and validate its settings.
3. When a process needs a hook's registrations, `dispatch.py` calls the hook. `selection.py` then applies `disabled` and
   `replaces`, and `containment.py` wraps what third parties have registered.

Each plugin has a record (`records.py`) with its state and the reason for it, so nothing is left out silently. Problems
have three levels:

- A plugin has *failed* if it cannot be imported or its hook raises. The process continues without it, unless it is
  required or is a *safeguard*, without which the API server would accept too much (`safeguards.py`).
- It *breaks the contract* with an unknown hook, a wrong signature or a duplicate name. By default that stops the start.
- A *mistake* is only logged, because the plugin may still work in part. `windlass plugins check` fails on it.

A built-in gives way to a plugin that has its name, unless the name is reserved (`reserved.py`).
"""
