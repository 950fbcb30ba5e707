"""The public rules of particular kinds, which the API server and plugins must apply in the same way.

Everything that these modules import is public. `windlass.objects` has the helpers for objects of any kind.
"""
