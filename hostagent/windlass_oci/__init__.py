"""The image formats and the registry client. A library without a plugin, shared by the agent and by plugins.

`platforms` and `pulls` are public, and bundled add-ons also import `content`. The other modules are private.
"""
