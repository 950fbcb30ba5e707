"""The image formats and the registry client. A library without a plugin, shared by the runtimes and by other plugins.

`content`, `platforms` and `pulls` are public. The other modules are private.
"""
