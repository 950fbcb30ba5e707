"""Decisions about objects that the API server, the agent, controllers and the scheduler must make in the same way. Pure.

`windlass.apis` only declares and validates the kinds. Plugins import these rules from `windlass.objects`.
"""
