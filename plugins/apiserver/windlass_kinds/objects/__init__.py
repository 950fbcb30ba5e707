"""The rules of particular kinds, which the API server and plugins must apply in the same way.

Add-ons import them from these modules. `windlass.objects` has the helpers for objects of any kind.
"""
