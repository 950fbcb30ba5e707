"""Traefik's labels as Ingresses, for users who ask for that. Traefik itself cannot find containers in a cluster.

`proxy` reads the entry points of the Traefik container, `routers` the labels with their `rules` and `middlewares`, and
`ingresses` builds the objects. A router that cannot be translated is rejected, unless it only loses a convenience.
"""
