"""Binds pods to nodes: `pods/binding`, `bindings` and `podbindings`."""
