"""Compose knows a built image by its name, but pods run it by its digest in the cluster's registry.

Where the command runs on a Docker node, Docker's tags decide which image has a name (`docker_tags`). Everywhere else,
tags in the cluster's registry do (`catalog`).
"""
