"""Gives pods familiar container names, and connects them to the networks of Docker's own containers."""
