"""The manifests endpoint. An apply that changes something is a release: it is planned, recorded, then carried out.

`submission` is the outline of a request. `planning` checks all objects by a dry run, and `steps` puts the writes and
the waits in order. `history` stores the plan. `release` carries it out with the caller's permissions, and reverts it
if it fails. `execution` keeps it going without its client, and `runner` continues it if its server has stopped.
`rollback` derives files from the history. `windlass_api.manifests` has the rules for single objects and their sets.

- The record is the lock. Its name has the next number, so only one of two concurrent requests can create it.
- Every step is safe to repeat, because a server may stop between a write and the record of its progress.
- It runs in the API server, not in the manager, because only there can it act as the caller without a credential.

`docs/decisions/0033-releases.md` has the designs that were rejected.
"""
