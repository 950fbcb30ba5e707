"""Finds out what a translation must know about the cluster and this machine, so that the translation stays pure."""
