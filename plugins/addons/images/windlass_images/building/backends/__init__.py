"""Runs the build backend of a package whose pyproject.toml does not describe it completely.

`needs` decides that from the files, so a plain project needs no container. `runner` has the backend build a wheel in a
container of the base image, through the program `frontend`. The package is still installed in place: only the wheel's
metadata and what differs from the source are kept (`results`). That result applies until a file changes that the
backend did more with than copy it (`readings`), so most edits run nothing.
"""
