"""Decisions about objects that the API server, the agent, controllers and the scheduler must make in the same way.

Pure.

The API groups only declare and validate the kinds. Other plugins import these rules from `windlass_kinds.objects`.
"""
