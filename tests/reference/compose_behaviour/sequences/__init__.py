"""Seeded random sequences of edits, Compose commands and `docker` commands, under Docker Compose and under Windlass.

`generator` turns a seed into a project and its steps. `runs` executes them, and `observer` reads the state after each
from Docker and from the containers, in the same way on both sides. `recordings` keeps Docker Compose's states, and
`rules` accepts the differences that the manual documents.
"""
