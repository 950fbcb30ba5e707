"""Runs PostgreSQL databases that survive the loss of a machine.

Patroni replicates and fails over, and pgBackRest archives. Both work without the operator, which only describes the
database to them (`manifests.py`, `settings.py`), and replaces one instance at a time (`planning.py`). `controller.py`
is the loop around these pure parts. The scripts in `pod/` run in the instances.

- An *instance* is one pod with its claim. One is the *primary*, and the others are *standbys*.
- Patroni keeps its lease and the list of synchronous standbys in four Endpoints, its *records*.
- The claims, the records and the server's Secret have no owner, so they outlast the Postgres object.
- The operator deletes a claim only while a primary runs on another one.

docs/decisions/0035-postgres.md has the reasons.
"""
