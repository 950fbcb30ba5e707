"""The image formats and the registry client. A library without a plugin, shared by the agent and by plugins.

`content`, `platforms` and `pulls` are public. The other modules are private.
"""
