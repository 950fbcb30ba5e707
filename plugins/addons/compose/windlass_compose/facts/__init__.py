"""Reads what a translation must know about the cluster and this machine, so that the translation stays pure.

The result is `Facts`: the deployed objects, this machine's node, Docker's volumes and containers, the ports in use,
and what the images declare.
"""
